// The server and the Go client of the no-harm and domain-names scenarios.
//
//	go serve PORT...   Serve HTTP, and print "syn|datagram IP_VERSION PORT ID" for every SYN and UDP datagram.
//	go get LABEL URL   Make one request with a 3-second timeout, and print the result as client.c does.
//	go lookup LABEL HOST PORT TIMEOUT_MS
//	                   Resolve HOST and connect to its first address, as client.c does.
package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// receive starts calling handle with every packet that arrives on a new socket.
func receive(network, address string, handle func(packet []byte)) {
	socket, err := net.ListenPacket(network, address)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		buffer := make([]byte, 1500)
		for {
			size, _, err := socket.ReadFrom(buffer)
			if err != nil {
				log.Fatal(err)
			}
			handle(buffer[:size])
		}
	}()
}

func serve(ports []string) {
	for _, version := range []string{"4", "6"} {
		// A raw socket also sees the SYN of a handshake that never completes. Its source port is the client's ID.
		receive("ip"+version+":tcp", "", func(segment []byte) {
			const flagsOffset, syn, ack = 13, 0x02, 0x10
			if len(segment) > flagsOffset && segment[flagsOffset]&(syn|ack) == syn {
				fmt.Println("syn", version, binary.BigEndian.Uint16(segment[2:]), binary.BigEndian.Uint16(segment))
			}
		})
		for _, port := range ports {
			receive("udp"+version, ":"+port, func(id []byte) { fmt.Println("datagram", version, port, string(id)) })
		}
	}
	for _, port := range ports {
		go func() { log.Fatal(http.ListenAndServe(":"+port, nil)) }()
	}
	select {}
}

func get(label, url string) {
	start := time.Now()
	_, err := (&http.Client{Timeout: 3 * time.Second}).Get(url)
	report(label, time.Since(start), 0, err)
}

// dial connects once and returns the number of retransmitted SYNs.
func dial(address string, timeout time.Duration) (uint32, error) {
	connection, err := net.DialTimeout("tcp", address, timeout)
	if netError := net.Error(nil); errors.As(err, &netError) && netError.Timeout() {
		return 0, errors.New("timeout")
	} else if err != nil {
		return 0, err
	}
	file, err := connection.(*net.TCPConn).File()
	if err != nil {
		return 0, err
	}
	defer file.Close()
	var info syscall.TCPInfo
	size := uint32(syscall.SizeofTCPInfo)
	if _, _, errno := syscall.Syscall6(syscall.SYS_GETSOCKOPT, file.Fd(), syscall.IPPROTO_TCP, syscall.TCP_INFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0); errno != 0 {
		return 0, errno
	}
	return info.Total_retrans, nil
}

func lookup(label, host, port, timeoutMs string) {
	timeout, err := time.ParseDuration(timeoutMs + "ms")
	if err != nil {
		log.Fatal(err)
	}
	start := time.Now()
	addresses, err := net.LookupHost(host)
	elapsed := time.Since(start)
	var retransmissions uint32
	if err == nil {
		retransmissions, err = dial(net.JoinHostPort(addresses[0], port), timeout)
	}
	report(label, elapsed, retransmissions, err)
	if err != nil {
		os.Exit(1)
	}
}

func report(label string, elapsed time.Duration, retransmissions uint32, err error) {
	result := map[string]any{"label": label, "ms": elapsed.Seconds() * 1000, "retransmissions": retransmissions, "error": ""}
	if err != nil {
		result["error"] = err.Error()
	}
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		log.Fatal(err)
	}
}

func main() {
	switch args := os.Args[1:]; {
	case len(args) > 1 && args[0] == "serve":
		serve(args[1:])
	case len(args) == 3 && args[0] == "get":
		get(args[1], args[2])
	case len(args) == 5 && args[0] == "lookup":
		lookup(args[1], args[2], args[3], args[4])
	default:
		log.Fatal("Usage: go serve PORT... | go get LABEL URL | go lookup LABEL HOST PORT TIMEOUT_MS")
	}
}
