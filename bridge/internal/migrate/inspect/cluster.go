package inspect

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/internal/clusterid"
)

const (
	contextTemplate = `{.clusters[*].cluster.server}{"\n"}{.clusters[*].cluster.certificate-authority-data}{"\n"}` +
		`{.contexts[*].context.namespace}`
	manifestWithoutNamespace = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"fairlead-inspection"}}`
)

// Cluster is where a built-in account deploys.
type Cluster struct {
	// IDs has the format of link.v1.Account.cluster.
	IDs []string
	// DefaultNamespace receives the manifests that specify no namespace.
	DefaultNamespace string
}

// Cluster identifies the cluster of a built-in account. If the API server is unreachable or rejects the credentials, it
// returns an error together with what kubectl's configuration says.
func (i *Inspector) Cluster(ctx context.Context, name string) (Cluster, error) {
	cluster, err := i.readConfiguration(ctx, name)
	if err != nil {
		return cluster, fmt.Errorf("cannot read the kubeconfig of built-in account %q: %w", name, err)
	}

	uid, err := i.readUID(ctx, name)
	if err != nil {
		return cluster, fmt.Errorf("cannot access the cluster of built-in account %q: %w", name, err)
	}
	if uid != "" {
		cluster.IDs = append(cluster.IDs, "uid:"+uid)
	}

	namespace, err := i.readDefaultNamespace(ctx, name)
	if err != nil {
		return cluster, fmt.Errorf("cannot verify the default namespace of built-in account %q: %w", name, err)
	}
	cluster.DefaultNamespace = namespace
	return cluster, nil
}

// readConfiguration does not contact the cluster.
func (i *Inspector) readConfiguration(ctx context.Context, account string) (Cluster, error) {
	out, err := i.run(ctx, account, command{timeout: requestTimeout,
		arguments: []string{"config", "view", "--minify", "--flatten", "--output=jsonpath=" + contextTemplate}})
	if err != nil {
		return Cluster{}, err
	}
	pod := out.GetPod()
	usesServiceAccount := func(line string) bool {
		return pod != nil && strings.Contains(line, "current-context must exist")
	}
	if err := out.check(usesServiceAccount); err != nil {
		return Cluster{}, err
	}
	if out.GetExitCode() != 0 {
		ids := clusterid.FromEndpoint(pod.GetServer(), []byte(pod.GetCertificateAuthority()))
		return Cluster{IDs: ids, DefaultNamespace: pod.GetNamespace()}, nil
	}

	fields := strings.Split(out.text(), "\n")
	if len(fields) != 3 {
		return Cluster{}, errUnexpectedOutput
	}
	authority, err := base64.StdEncoding.DecodeString(fields[1])
	if err != nil {
		return Cluster{}, errUnexpectedOutput
	}
	return Cluster{
		IDs: clusterid.FromEndpoint(fields[0], authority),
		// In a pod, kubectl defaults to the pod's namespace even with the kubeconfig of another cluster.
		DefaultNamespace: cmp.Or(fields[2], pod.GetNamespace(), "default"),
	}, nil
}

// readUID returns the UID of kube-system, or "" if the account may not read it. It avoids --raw, with which kubectl
// drops the path of a server's URL.
func (i *Inspector) readUID(ctx context.Context, account string) (string, error) {
	out, err := i.run(ctx, account, command{timeout: requestTimeout,
		arguments: []string{"get", "namespace", "kube-system", "--output=jsonpath={.metadata.uid}"}})
	if err != nil {
		return "", err
	}
	if out.GetExitCode() != 0 {
		return "", out.check(isForbidden)
	}
	return out.text(), nil
}

// readDefaultNamespace asks kubectl itself, because the account's executable can be a script that adds flags.
func (i *Inspector) readDefaultNamespace(ctx context.Context, account string) (string, error) {
	namespace, err := i.read(ctx, account, command{timeout: requestTimeout, stdin: manifestWithoutNamespace,
		arguments: []string{"create", "--dry-run=client", "--validate=false", "--filename=-",
			"--output=jsonpath={.metadata.namespace}"}})
	if err == nil && namespace == "" {
		return "", errUnexpectedOutput
	}
	return namespace, err
}
