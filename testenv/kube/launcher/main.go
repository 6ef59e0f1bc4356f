// Command launcher runs the same control plane as `kube plane`, with prebuilt components.
//
//	launcher COMPONENTS --dir DIR --port N --etcd-port N --etcd-peer-port N
//
// COMPONENTS is the directory that contains kube-apiserver, kube-controller-manager and kube-scheduler.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv/kube/plane"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: launcher COMPONENTS FLAGS")
		os.Exit(2)
	}
	command := func(component string) []string { return []string{filepath.Join(os.Args[1], "kube-"+component)} }
	if err := plane.Run(os.Args[2:], command); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
