// Command kube is a complete Kubernetes control plane in one binary: etcd, kube-apiserver, kube-controller-manager and
// kube-scheduler from one release. It is for tests that need a real API server and controllers, but no nodes.
//
//	kube plane --dir DIR --port N --etcd-port N --etcd-peer-port N
//
// It creates certificates, tokens and keys in DIR, starts all components on 127.0.0.1, and writes DIR/kubeconfig when
// the API server and its controllers are ready. On SIGTERM or SIGINT it exits immediately, because the data is
// disposable. Child processes are killed when it exits for any reason. --remove=DIR deletes a directory on exit.
//
// etcd runs in-process. The other three components need their own flags and signal handlers, so they run as child
// processes of the same binary (kube apiserver|controller-manager|scheduler FLAGS).
package main

import (
	"fmt"
	"os"

	"k8s.io/component-base/cli"
	apiserver "k8s.io/kubernetes/cmd/kube-apiserver/app"
	controllers "k8s.io/kubernetes/cmd/kube-controller-manager/app"
	scheduler "k8s.io/kubernetes/cmd/kube-scheduler/app"

	"github.com/fairlead/fairlead/testenv/kube/plane"
)

func main() {
	if len(os.Args) < 2 {
		fail(2, "usage: kube plane|apiserver|controller-manager|scheduler FLAGS")
	}
	mode := os.Args[1]
	os.Args = append(os.Args[:1:1], os.Args[2:]...)
	switch mode {
	case "plane":
		if err := runPlane(); err != nil {
			fail(1, err.Error())
		}
	case "apiserver":
		os.Exit(cli.Run(apiserver.NewAPIServerCommand()))
	case "controller-manager":
		os.Exit(cli.Run(controllers.NewControllerManagerCommand()))
	case "scheduler":
		os.Exit(cli.Run(scheduler.NewSchedulerCommand()))
	default:
		fail(2, "unknown mode "+mode)
	}
}

func runPlane() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return plane.Run(os.Args[1:], func(component string) []string { return []string{self, component} })
}

func fail(code int, text string) {
	fmt.Fprintln(os.Stderr, text)
	os.Exit(code)
}
