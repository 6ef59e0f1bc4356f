// Package plane runs a disposable Kubernetes control plane on 127.0.0.1: etcd in this process, and the other
// components as child processes. The package does not import the components, so it compiles in a fraction of the time.
package plane

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

// Command returns the command line that starts a component: apiserver, controller-manager or scheduler.
type Command func(component string) []string

// Run parses the flags in args and runs the control plane until SIGTERM or SIGINT arrives, or a component exits.
func Run(args []string, command Command) error {
	p := plane{command: command}
	flags := flag.NewFlagSet("kube plane", flag.ExitOnError)
	flags.StringVar(&p.dir, "dir", "", "directory for certificates, keys and etcd's data")
	flags.IntVar(&p.port, "port", 0, "port of the API server")
	flags.IntVar(&p.etcdPort, "etcd-port", 0, "port of etcd for clients")
	flags.IntVar(&p.etcdPeerPort, "etcd-peer-port", 0, "port of etcd for peers")
	flags.StringVar(&p.nodeIP, "node-ip", "", "address of a real node whose private network the control plane runs in")
	remove := flags.String("remove", "", "directory to remove at the end")
	_ = flags.Parse(args)
	if p.dir == "" || p.port == 0 || p.etcdPort == 0 || p.etcdPeerPort == 0 {
		return fmt.Errorf("kube plane: --dir, --port, --etcd-port and --etcd-peer-port are required")
	}
	var err error
	if p.dir, err = filepath.Abs(p.dir); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	err = p.run(ctx)
	if *remove != "" {
		err = errors.Join(err, os.RemoveAll(*remove))
	}
	return err
}
