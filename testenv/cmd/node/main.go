// Command node runs a one-node Kubernetes cluster with a real kubelet, containerd and an image registry in a sandbox.
// Its network has no route out. The API server and the registry have the same loopback ports inside and outside.
//
// The working directory holds all files. The admin kubeconfig is kube/kubeconfig. SIGTERM stops the node.
package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/fairlead/fairlead/testenv/internal/sandbox"
)

// node holds the settings of a node.
type node struct {
	dir                                    string
	launcher, serverBin, nodeBin, packages string
	apiPort, registryPort                  int
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	var n node
	flag.StringVar(&n.launcher, "launcher", "", "path of testenv/kube/launcher")
	flag.StringVar(&n.serverBin, "server-bin", "", "directory of the control plane's programs")
	flag.StringVar(&n.nodeBin, "node-bin", "", "directory of kubelet and kube-proxy")
	flag.StringVar(&n.packages, "packages", "", "directory of the unpacked Debian packages")
	flag.IntVar(&n.apiPort, "port", 0, "port of the API server")
	flag.IntVar(&n.registryPort, "registry-port", 0, "port of the registry")
	inside := flag.Bool("inside", false, "run as the first process of the sandbox (internal)")
	flag.Parse()
	if n.dir, err = os.Getwd(); err != nil {
		return err
	}
	if *inside {
		return n.runInside()
	}
	return n.runSandbox()
}

// relayedPorts returns the ports whose listeners the sandbox inherits, in the order of their descriptors.
func (n node) relayedPorts() []int { return []int{n.apiPort, n.registryPort} }

func (n node) registry() string { return fmt.Sprintf("127.0.0.1:%d", n.registryPort) }

func (n node) runSandbox() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	command := exec.Command(os.Args[0], append([]string{"--inside"}, os.Args[1:]...)...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	for _, port := range n.relayedPorts() {
		listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			return err
		}
		defer listener.Close()
		file, err := listener.File()
		if err != nil {
			return err
		}
		command.ExtraFiles = append(command.ExtraFiles, file)
	}
	return sandbox.Run(ctx, n.dir, command)
}
