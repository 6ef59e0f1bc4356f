package testenv

import (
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

// pod gives a process what Kubernetes gives one in a pod: a service account's files at their fixed path, and the API
// server's address. The path is in a /run of the process's own, and nobody else sees it.
type podSimulator struct {
	// dir gets the files; kubeconfig is the service account's, with its token and authority inline.
	dir, kubeconfig string
}

// MayMount tells whether this user may give a process a /run of its own (Options.Pod).
func CanMount() bool { return exec.Command("unshare", "--mount", "true").Run() == nil }

// asPod runs the arguments after the first, which is the directory of the files.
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
		os.WriteFile(filepath.Join(p.dir, "namespace"), []byte("default"), 0o600))
}
