package testenv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// namespaceRecord is the file, next to a cluster's kubeconfig, that names a namespace for Down to delete.
const namespaceRecord = "namespace"

// namespaceTimeout is how long it may take to create or delete a namespace.
const namespaceTimeout = time.Minute

// uniqueNamespace returns a namespace name that no other environment uses.
func uniqueNamespace(cluster string) string {
	return "testenv-" + strings.ToLower(rand.Text()[:8]) + "-" + cluster
}

// createNamespace creates the namespace that stands for cluster c, and writes c's kubeconfig.
func (u *launcher) createNamespace(ctx context.Context, c *clusterComponent, adminKubeconfig string) error {
	ctx, cancel := context.WithTimeout(ctx, namespaceTimeout)
	defer cancel()
	if err := copyKubeconfig(c.kubeconfig, adminKubeconfig, c.namespace); err != nil {
		return fmt.Errorf("kubeconfig %s: %w", adminKubeconfig, err)
	}
	client, err := newKubeClient(c.kubeconfig)
	if err != nil {
		return err
	}
	if u.options.Kubeconfig != "" {
		// The record comes first, because a canceled request can still create the namespace.
		record := filepath.Join(filepath.Dir(c.kubeconfig), namespaceRecord)
		if err := os.WriteFile(record, []byte(c.namespace), 0o600); err != nil {
			return err
		}
	}
	if _, err := client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: c.namespace, Labels: map[string]string{"app.kubernetes.io/managed-by": "fairlead-testenv"},
	}}, metav1.CreateOptions{}); err != nil {
		return err
	}
	// Pods are rejected until their service account exists.
	return Wait(ctx, func(ctx context.Context) error {
		_, err := client.CoreV1().ServiceAccounts(c.namespace).Get(ctx, "default", metav1.GetOptions{})
		return err
	})
}

// copyKubeconfig copies the current context of a kubeconfig, and sets its default namespace.
func copyKubeconfig(to, from, namespace string) error {
	config, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: from}).Load()
	if err != nil {
		return err
	}
	if err := clientcmdapi.MinifyConfig(config); err != nil {
		return err
	}
	config.Contexts[config.CurrentContext].Namespace = namespace
	return clientcmd.WriteToFile(*config, to)
}

// deleteNamespaces starts the deletion of the namespaces that the environment in dir created in an existing cluster.
func deleteNamespaces(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, namespaceTimeout)
	defer cancel()
	records, err := filepath.Glob(filepath.Join(dir, "cluster-*", "kube", namespaceRecord))
	for _, record := range records {
		err = errors.Join(err, deleteNamespace(ctx, record))
	}
	return err
}

func deleteNamespace(ctx context.Context, record string) error {
	name, err := os.ReadFile(record)
	if err != nil {
		return err
	}
	client, err := newKubeClient(filepath.Join(filepath.Dir(record), "kubeconfig"))
	if err != nil {
		return err
	}
	err = client.CoreV1().Namespaces().Delete(ctx, string(name), metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete namespace %s: %w", name, err)
	}
	return os.Remove(record)
}
