package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/internal/textfile"
)

const (
	// identityPlace is where this project's manifests mount an agent's Secret (fairlead-agent-token). Its files are
	// read where nothing else says who the agent and its bridges are.
	identityDir   = "/etc/fairlead/token"
	tokenFileName = "token"
	pinFileName   = "pin"
	// podNamespace is what Kubernetes mounts into each pod.
	namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
)

// mounted returns a file of the identity's place; "": it is not there.
func (b *builder) mountedFile(name string) string {
	file := b.options.Root + filepath.Join(identityDir, name)
	if info, err := os.Stat(file); err != nil || info.IsDir() {
		return ""
	}
	return file
}

// pin is what the pod says of the bridges' CA.
func (b *builder) defaultPin() string {
	if pin := strings.TrimSpace(b.getenv("FAIRLEAD_PIN")); pin != "" {
		return pin
	}
	file := b.mountedFile(pinFileName)
	if file == "" {
		return ""
	}
	pin, err := textfile.Secret(file)
	if err != nil {
		b.fail("clouddriver.tls.pin: %w", err)
	}
	if strings.TrimSpace(pin) == "" {
		b.fail("clouddriver.tls.pin: %s is empty; write the CA pin from `fairlead status` to this file", file)
	}
	return pin
}

// namespace is that of the pod; "": it is none.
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

// ofDeployment is a pod's name as a Deployment makes them: its own name, the ReplicaSet's hash, and five characters of
// the alphabet that Kubernetes draws names from (k8s.io/apimachinery/pkg/util/rand).
var deploymentPodNamePattern = regexp.MustCompile(
	`^(.+)-[bcdfghjklmnpqrstvwxz2456789]{6,10}-[bcdfghjklmnpqrstvwxz2456789]{5}$`)

// zone is the agent's. Where a file of the Armory Scale Agent names none, it is made of deployment and namespace as
// there, so that what was assigned to that zone finds the agent. Files of ours name theirs: without one, agents share
// accounts by identity.
func (b *builder) resolveZone(configured string, trees []*tree) string {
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
