package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/sandbox"
)

const (
	nodeIP         = sandbox.IP
	podNetwork     = "10.88.0.0/16"
	serviceNetwork = "10.96.0.0/16"
)

// setUpNetwork creates the pod network, and relays the inherited listeners to the same ports in the sandbox.
func (n node) setUpNetwork() error {
	for _, command := range []string{
		"hostname node",
		"ip link set lo up",
		"ip link add cni0 type bridge",
		// Without a fixed address, the bridge changes its address as pods come and go.
		"ip link set cni0 address 02:00:00:00:00:01",
		"ip address add " + nodeIP + "/16 dev cni0",
		"ip link set cni0 up",
		"ip route add " + serviceNetwork + " dev cni0",
	} {
		if out, err := exec.Command("busybox", strings.Fields(command)...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", command, err, out)
		}
	}
	const firstDescriptor = 3
	for i := range n.relayedPorts() {
		file := os.NewFile(uintptr(firstDescriptor+i), "listener")
		listener, err := net.FileListener(file)
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
		go sandbox.Relay(listener, func() (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) })
	}
	return nil
}
