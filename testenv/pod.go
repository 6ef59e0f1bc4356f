package testenv

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/testenv/internal/process"
)

// podSimulator gives a process what Kubernetes gives a pod: the service account files at their standard path, and the
// API server's address. The files are in a private /run mount that other processes cannot see.
type podSimulator struct {
	// dir receives the files. kubeconfig is the service account's kubeconfig, with an inline token and CA.
	dir, kubeconfig string
	namespace       string
}

// CanMount reports whether the current user can give a process a private /run mount, as Options.Pod requires.
func CanMount() bool { return exec.Command("unshare", "--mount", "true").Run() == nil }

// podMountScript mounts the service account files from the directory in $0, and then runs the remaining arguments.
const podMountScript = `mount -t tmpfs none /run && mkdir -p /run/secrets/kubernetes.io && ` +
	`cp -r "$0" /run/secrets/kubernetes.io/serviceaccount && exec "$@"`

func (p *podSimulator) wrap(spec process.Spec) (process.Spec, error) {
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return spec, err
	}
	config, err := clientcmd.LoadFromFile(p.kubeconfig)
	if err != nil {
		return spec, err
	}
	context := config.Contexts[config.CurrentContext]
	if context == nil {
		return spec, fmt.Errorf("%s has no current context", p.kubeconfig)
	}
	cluster, user := config.Clusters[context.Cluster], config.AuthInfos[context.AuthInfo]
	if err := p.writeCredentials(cluster, user); err != nil {
		return spec, err
	}
	server, err := url.Parse(cluster.Server)
	if err != nil {
		return spec, err
	}
	spec.Env = append(spec.Env, "KUBERNETES_SERVICE_HOST="+server.Hostname(), "KUBERNETES_SERVICE_PORT="+server.Port())
	spec.Args = append([]string{unshare, "--mount", "sh", "-c", podMountScript, p.dir}, spec.Args...)
	return spec, nil
}

func (p *podSimulator) writeCredentials(cluster *api.Cluster, user *api.AuthInfo) error {
	return errors.Join(os.MkdirAll(p.dir, 0o700),
		os.WriteFile(filepath.Join(p.dir, "token"), []byte(user.Token), 0o600),
		os.WriteFile(filepath.Join(p.dir, "ca.crt"), cluster.CertificateAuthorityData, 0o600),
		os.WriteFile(filepath.Join(p.dir, "namespace"), []byte(cmp.Or(p.namespace, "default")), 0o600))
}
