package testenv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

const (
	// KubeconfigVariable names the admin kubeconfig of an existing cluster that tests use instead of starting a node.
	KubeconfigVariable = "FAIRLEAD_TEST_KUBECONFIG"
	// ImageVariable names a busybox image that the existing cluster can pull.
	ImageVariable = "FAIRLEAD_TEST_IMAGE"
)

// busyboxImage returns the busybox image of a NodeCluster.
func (o *Options) busyboxImage() string {
	return cmp.Or(os.Getenv(ImageVariable), "busybox:1.37")
}

// startNode provides the one real cluster that all clusters of a NodeCluster environment share.
func (u *launcher) startNode(ctx context.Context) error {
	kubeconfig := u.options.Kubeconfig
	if kubeconfig == "" {
		return &build.MissingError{Part: "node", Text: "no node", Cause: errors.New("set " + KubeconfigVariable)}
	}
	if err := probe(ctx, kubeProbePrefix+kubeconfig); err != nil {
		return fmt.Errorf("the cluster of %s: %w", kubeconfig, err)
	}
	u.nodeKubeconfig.set(kubeconfig)
	return nil
}
