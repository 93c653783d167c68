// The server and the Go client of the no-harm scenario.
//
//	go serve PORT...   Serve HTTP, and print "syn|datagram IP_VERSION PORT ID" for every SYN and UDP datagram.
//	go get LABEL URL   Make one request with a 3-second timeout, and print the result as client.c does.
package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"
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
	result := map[string]any{"label": label, "ms": time.Since(start).Seconds() * 1000, "retransmissions": 0, "error": ""}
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
	default:
		log.Fatal("Usage: go serve PORT... | go get LABEL URL")
	}
}
