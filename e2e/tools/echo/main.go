// The application of the adopt and neighbors scenarios. A TARGET is tcp/HOST:PORT or udp/HOST:PORT, with an optional
// /SOURCE_ADDRESS. With group/HOST:PORT, any host may answer the datagram, as for multicast and broadcast.
// With send/HOST:PORT, no answer is expected.
//
//	echo serve [HOST:]PORT...   Echo on each port, over TCP and UDP. If HOST is a multicast group, join it.
//	                            On sink/PORT, print each datagram and never answer.
//	echo call TIMEOUT TARGET... Call all targets at once. Print "open", "timeout" or the error of each, in order.
//	echo hold TARGET            Connect and print the outcome. When standard input ends, use the connection again.
//	echo admit PORT CERT KEY    Serve an admission webhook that allows every request with a warning. CERT and KEY are PEM.
package main

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func serveTCP(listener net.Listener) {
	for {
		connection := must(listener.Accept())
		go func() {
			defer connection.Close()
			io.Copy(connection, connection)
		}()
	}
}

func serveUDP(socket net.PacketConn) {
	buffer := make([]byte, 1500)
	for {
		if size, peer, err := socket.ReadFrom(buffer); err == nil {
			socket.WriteTo(buffer[:size], peer)
		}
	}
}

func sink(socket net.PacketConn) {
	buffer := make([]byte, 1500)
	for {
		if size, _, err := socket.ReadFrom(buffer); err == nil {
			fmt.Println(string(buffer[:size]))
		}
	}
}

func serve(address string) {
	if strings.HasPrefix(address, "sink/") {
		go sink(must(net.ListenPacket("udp", ":"+strings.TrimPrefix(address, "sink/"))))
		return
	}
	if !strings.Contains(address, ":") {
		address = ":" + address
	}
	if group := must(net.ResolveUDPAddr("udp", address)); group.IP.IsMulticast() {
		go serveUDP(must(net.ListenMulticastUDP("udp", nil, group)))
		return
	}
	go serveUDP(must(net.ListenPacket("udp", address)))
	go serveTCP(must(net.Listen("tcp", address)))
}

// A socket that writes to a group and reads from anyone.
type groupConn struct {
	*net.UDPConn
	group *net.UDPAddr
}

func (connection groupConn) Write(data []byte) (int, error) {
	return connection.WriteTo(data, connection.group)
}

func dial(target string, timeout time.Duration) (net.Conn, error) {
	parts := strings.Split(target, "/")
	if parts[0] == "group" {
		return groupConn{must(net.ListenUDP("udp", nil)), must(net.ResolveUDPAddr("udp", parts[1]))}, nil
	}
	// Without keep-alive probes, a held connection is silent.
	dialer := net.Dialer{Timeout: timeout, KeepAlive: -1}
	if len(parts) > 2 {
		dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(parts[2])}
	}
	return dialer.Dial(parts[0], parts[1])
}

func exchange(connection net.Conn, timeout time.Duration) error {
	connection.SetDeadline(time.Now().Add(timeout))
	message := []byte("hello")
	if _, err := connection.Write(message); err != nil {
		return err
	}
	_, err := io.ReadFull(connection, message)
	return err
}

func call(target string, timeout time.Duration) error {
	connection, err := dial(strings.Replace(target, "send/", "udp/", 1), timeout)
	if err != nil {
		return err
	}
	defer connection.Close()
	if strings.HasPrefix(target, "send/") {
		_, err = connection.Write([]byte("hello"))
		return err
	}
	return exchange(connection, timeout)
}

func report(err error) {
	switch {
	case err == nil:
		fmt.Println("open")
	case os.IsTimeout(err):
		fmt.Println("timeout")
	default:
		fmt.Println(err)
	}
}

func admit(writer http.ResponseWriter, request *http.Request) {
	var review struct{ Request struct{ UID string } }
	if err := json.NewDecoder(request.Body).Decode(&review); err != nil {
		http.Error(writer, err.Error(), http.StatusBadRequest)
		return
	}
	writer.Header().Set("Content-Type", "application/json")
	json.NewEncoder(writer).Encode(map[string]any{
		"apiVersion": "admission.k8s.io/v1",
		"kind":       "AdmissionReview",
		"response":   map[string]any{"uid": review.Request.UID, "allowed": true, "warnings": []string{"admitted by echo"}},
	})
}

func main() {
	switch args := os.Args[1:]; {
	case len(args) > 0 && args[0] == "serve":
		for _, address := range args[1:] {
			serve(address)
		}
		time.Sleep(24 * time.Hour)
	case len(args) > 1 && args[0] == "call":
		timeout := must(time.ParseDuration(args[1]))
		var results []chan error
		for _, target := range args[2:] {
			result := make(chan error)
			results = append(results, result)
			go func(target string) { result <- call(target, timeout) }(target)
		}
		for _, result := range results {
			report(<-result)
		}
	case len(args) == 2 && args[0] == "hold":
		connection := must(dial(args[1], time.Minute))
		report(exchange(connection, time.Minute))
		io.Copy(io.Discard, os.Stdin)
		report(exchange(connection, time.Minute))
	case len(args) == 4 && args[0] == "admit":
		config := tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair([]byte(args[2]), []byte(args[3])))}}
		log.Fatal(http.Serve(must(tls.Listen("tcp", ":"+args[1], &config)), http.HandlerFunc(admit)))
	default:
		log.Fatal("Usage: echo serve [HOST:]PORT... | echo call TIMEOUT TARGET... | echo hold TARGET | echo admit PORT CERT KEY")
	}
}
