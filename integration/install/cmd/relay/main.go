// Command relay forwards TCP connections. In the container suite, it acts as the load balancer for the API server,
// which listens only on loopback.
//
//	relay LISTEN TARGET
package main

import (
	"fmt"
	"net"
	"os"

	"github.com/fairlead/fairlead/integration/install/relay"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: relay LISTEN TARGET")
		os.Exit(2)
	}
	listener, err := net.Listen("tcp", os.Args[1])
	if err == nil {
		err = relay.Serve(listener, os.Args[2]) // returns only on error
	}
	fmt.Fprintln(os.Stderr, "relay:", err)
	os.Exit(1)
}
