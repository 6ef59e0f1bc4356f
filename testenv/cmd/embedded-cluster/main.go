// Command embedded-cluster runs a Kubernetes cluster in one process, for the demo and for suites that do not need a
// full control plane. See package testenv/embedded.
//
//	embedded-cluster --dir DIR --port N
//
// It listens on 127.0.0.1 and writes DIR/kubeconfig when it is ready. On SIGTERM or SIGINT it exits immediately, and
// all resources are lost. --remove=DIR deletes a directory on exit.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/testenv/controllers"
	"github.com/fairlead/fairlead/testenv/embedded"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	dir := flag.String("dir", "", "directory for the administrator's kubeconfig")
	port := flag.Int("port", 0, "port of the API server")
	remove := flag.String("remove", "", "directory to remove at the end")
	nodesOf := flag.String("nodes-of", "", "play the nodes of this kubeconfig's cluster, and nothing else")
	flag.Parse()
	if *nodesOf != "" {
		if err := simulateNodes(*nodesOf); err != nil {
			fmt.Fprintln(os.Stderr, "embedded-cluster:", err)
			os.Exit(1)
		}
		return
	}
	if *dir == "" || *port == 0 {
		fmt.Fprintln(os.Stderr, "embedded-cluster: --dir and --port are both needed")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	err := run(ctx, *dir, net.JoinHostPort("127.0.0.1", strconv.Itoa(*port)))
	stop()
	if *remove != "" {
		err = errors.Join(err, os.RemoveAll(*remove))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "embedded-cluster:", err)
		os.Exit(1)
	}
}

// simulateNodes simulates nodes for a cluster that has none, until SIGTERM or SIGINT.
func simulateNodes(kubeconfig string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	return controllers.RunNodes(ctx, config)
}

func run(ctx context.Context, dir, address string) error {
	started := time.Now()
	cluster, err := embedded.New(address)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return cluster.Run(ctx, listener) })
	g.Go(func() error {
		if err := writeKubeconfig(cluster, dir); err != nil {
			return err
		}
		fmt.Println("embedded cluster ready after", time.Since(started).Round(time.Millisecond))
		return runControllers(ctx, cluster)
	})
	return g.Wait()
}

// runControllers runs the workload controllers against the cluster.
func runControllers(ctx context.Context, cluster *embedded.Cluster) error {
	content, err := cluster.Kubeconfig()
	if err != nil {
		return err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(content)
	if err != nil {
		return err
	}
	return controllers.Run(ctx, config)
}

// writeKubeconfig writes DIR/kubeconfig atomically.
func writeKubeconfig(cluster *embedded.Cluster, dir string) error {
	content, err := cluster.Kubeconfig()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	tempFile := filepath.Join(dir, "kubeconfig.part")
	if err := os.WriteFile(tempFile, content, 0o600); err != nil {
		return err
	}
	return os.Rename(tempFile, filepath.Join(dir, "kubeconfig"))
}
