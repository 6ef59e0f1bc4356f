package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/internal/textfile"
)

const (
	// identityDir is where Fairlead's manifests mount the agent's Secret (fairlead-agent-token). Its files are used if
	// no token or pin is configured.
	identityDir   = "/etc/fairlead/token"
	tokenFileName = "token"
	pinFileName   = "pin"
	// namespaceFile is the file in which Kubernetes provides the pod's namespace.
	namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
)

// mountedFile returns the path of a file in identityDir, or "" if the file does not exist.
func (b *builder) mountedFile(name string) string {
	file := b.options.Root + filepath.Join(identityDir, name)
	if info, err := os.Stat(file); err != nil || info.IsDir() {
		return ""
	}
	return file
}

// defaultPin returns the CA pin from FAIRLEAD_PIN or the mounted Secret.
func (b *builder) defaultPin() string {
	if pin := strings.TrimSpace(b.getenv("FAIRLEAD_PIN")); pin != "" {
		return pin
	}
	file := b.mountedFile(pinFileName)
	if file == "" {
		return ""
	}
	pin, err := textfile.ReadSecret(file)
	if err != nil {
		b.addErrorf("clouddriver.tls.pin: %w", err)
	}
	if strings.TrimSpace(pin) == "" {
		b.addErrorf("clouddriver.tls.pin: %s is empty; write the CA pin from `fairlead status` to this file", file)
	}
	return pin
}

// podNamespace returns the pod's namespace, or "" if the agent is not running in a pod.
func (b *builder) podNamespace() string {
	if configured := strings.TrimSpace(b.getenv("POD_NAMESPACE")); configured != "" {
		return configured
	}
	content, err := os.ReadFile(b.options.Root + namespaceFile)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(content))
}

// deploymentPodNamePattern matches the name of a Deployment's pod: the Deployment name, the ReplicaSet hash, and five
// characters from the alphabet of k8s.io/apimachinery/pkg/util/rand.
var deploymentPodNamePattern = regexp.MustCompile(
	`^(.+)-[bcdfghjklmnpqrstvwxz2456789]{6,10}-[bcdfghjklmnpqrstvwxz2456789]{5}$`)

// resolveZone returns the agent's zone, which is normally the configured zone. If an Armory Scale Agent file sets no
// zone, the zone is "<deployment>_<namespace>", as in that agent, so that existing account assignments still match. If
// a Fairlead file sets no zone, the zone is empty and agents are grouped by identity.
func (b *builder) resolveZone(configured string, trees []*configTree) string {
	if configured = strings.TrimSpace(configured); configured != "" {
		return configured
	}
	hasArmoryFile := false
	for _, t := range trees {
		switch name := filepath.Base(t.file); {
		case strings.HasPrefix(name, "fairlead-agent"):
			return ""
		case t.file != environmentSourceName:
			hasArmoryFile = true
		}
	}
	pod, namespace := deploymentPodNamePattern.FindStringSubmatch(b.getenv("HOSTNAME")), b.podNamespace()
	if !hasArmoryFile || pod == nil || namespace == "" {
		return ""
	}
	return pod[1] + "_" + namespace
}
