package pipelines

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/testenv"
)

// setupTimeout limits each wait for the environment between measurements.
const setupTimeout = 3 * time.Minute

// bench holds the options and the clients that all sections use.
type bench struct {
	options

	kube kubernetes.Interface
	orca orca.Client
}

func startEnv(ctx context.Context, dir, clouddriver, cluster string) (*testenv.Env, error) {
	var kubeconfig string
	if cluster == testenv.NodeCluster {
		kubeconfig = os.Getenv(testenv.KubeconfigVariable)
	}
	return testenv.Up(ctx, testenv.Options{
		Dir: dir, Clouddriver: clouddriver, Cluster: cluster, Kubeconfig: kubeconfig, Stock: true, Orca: true,
		DiesWithParent: true, Progress: os.Stderr,
		Configure: func(config map[string]any) {
			// No stage reads the cache, and the stock account's polling would take CPU time from both accounts.
			for _, account := range config["kubernetes"].(map[string]any)["accounts"].([]any) {
				account.(map[string]any)["cacheThreads"] = 0
			}
		},
	})
}

// disableHolds restarts Clouddriver with the plugin setting holds.enabled set to false, and waits until Clouddriver has
// the agent account again.
func disableHolds(ctx context.Context, env *testenv.Env) error {
	file := filepath.Join(env.Dir(), "clouddriver", "config", "clouddriver.yml")
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var config map[string]any
	if err := yaml.Unmarshal(content, &config); err != nil {
		return err
	}
	if err := unstructured.SetNestedField(config, false,
		"spinnaker", "extensibility", "plugins", "Fairlead.Bridge", "config", "holds", "enabled"); err != nil {
		return err
	}
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return err
	}
	if err := env.Restart(ctx, "clouddriver", 0, false); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return testenv.Wait(ctx, func(ctx context.Context) error {
		accounts, err := env.REST().Accounts(ctx)
		if account := env.Clusters[0].Account; err == nil && !slices.Contains(accounts, account) {
			err = fmt.Errorf("account %s is not among Clouddriver's accounts: %v", account, accounts)
		}
		return err
	})
}

// inNamespace calls run while a namespace exists. It then deletes the namespace and waits until it is gone, so that
// every measurement starts with an empty cluster.
func (b *bench) inNamespace(ctx context.Context, name string, run func() error) error {
	namespaces := b.kube.CoreV1().Namespaces()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
	if _, err := namespaces.Create(ctx, namespace, metav1.CreateOptions{}); err != nil {
		return err
	}
	if err := run(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := namespaces.Delete(ctx, name, metav1.DeleteOptions{}); err != nil {
		return err
	}
	return testenv.Wait(ctx, func(ctx context.Context) error {
		_, err := namespaces.Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			return nil
		case err == nil:
			return fmt.Errorf("namespace %s still exists", name)
		}
		return err
	})
}
