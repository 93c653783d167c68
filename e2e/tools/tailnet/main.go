// Runs Tailscale's test control server and a relay for the neighbors scenario.
//
//	tailnet ADDRESS   Serve the control protocol on port 9911 of this IPv4 address.
//
// A request for /approve approves the subnet routes that the nodes advertise, as a tailnet's administrator would.
package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"

	"tailscale.com/derp/derpserver"
	"tailscale.com/net/stunserver"
	"tailscale.com/tailcfg"
	"tailscale.com/tstest/integration/testcontrol"
	"tailscale.com/types/key"
)

// Starts the servers through which nodes find a direct path to each other.
func startRelay(host string) *tailcfg.DERPMap {
	listener, err := net.Listen("tcp", host+":443")
	if err != nil {
		log.Fatal(err)
	}
	handler := derpserver.Handler(derpserver.New(key.NewNode(), log.Printf))
	(&httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}).StartTLS()
	go func() { log.Fatal(stunserver.New(context.Background()).ListenAndServe(host + ":3478")) }()
	relay := &tailcfg.DERPNode{Name: "relay", RegionID: 1, HostName: host, IPv4: host, IPv6: "none", InsecureForTests: true}
	region := &tailcfg.DERPRegion{RegionID: 1, RegionCode: "lab", Nodes: []*tailcfg.DERPNode{relay}}
	return &tailcfg.DERPMap{Regions: map[int]*tailcfg.DERPRegion{1: region}}
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("Usage: tailnet ADDRESS")
	}
	address := os.Args[1] + ":9911"
	control := &testcontrol.Server{DERPMap: startRelay(os.Args[1]), ExplicitBaseURL: "http://" + address, AllOnline: true}
	http.Handle("/", control)
	http.HandleFunc("/approve", func(http.ResponseWriter, *http.Request) {
		for _, node := range control.AllNodes() {
			control.SetSubnetRoutes(node.Key, node.Hostinfo.RoutableIPs().AsSlice())
		}
	})
	log.Fatal(http.ListenAndServe(address, nil))
}
