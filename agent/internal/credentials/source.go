package credentials

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	kubeconfigs "github.com/fairlead/fairlead/internal/kubeconfig"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/textfile"
)

// Location specifies where an account's credentials come from. Exactly one of InCluster, KubeconfigFile,
// KubeconfigSecret and InlineKubeconfig must be set.
type Location struct {
	// InCluster selects the pod's service account.
	InCluster bool
	// KubeconfigFile is the path of a kubeconfig.
	KubeconfigFile string
	// KubeconfigSecret refers to a kubeconfig in a secret store.
	KubeconfigSecret *secrets.Reference
	// InlineKubeconfig is the content of a kubeconfig, which must not reference files or run programs.
	InlineKubeconfig []byte
	// Context is the kubeconfig context. The default is the current context.
	Context string
	// Server is the API server address that the kubeconfig must have. If it is empty, any address is accepted.
	Server string
	// Insecure disables verification of the API server's certificate, regardless of the kubeconfig.
	Insecure bool
}

// String describes the location of the credentials.
func (s Location) String() string {
	switch {
	case s.InCluster:
		return "serviceAccount"
	case s.InlineKubeconfig != nil:
		return "kubeconfig"
	case s.KubeconfigSecret != nil:
		return "kubeconfig from " + s.KubeconfigSecret.String()
	default:
		return "kubeconfigFile " + s.KubeconfigFile
	}
}

// rejectionHint returns advice for the user on what to do if an API server rejects these credentials.
func (s Location) rejectionHint() string {
	switch {
	case s.InCluster:
		return "check that the pod's service account still exists, then restart the pod to get a new token"
	case s.InlineKubeconfig != nil:
		return `replace the account's kubeconfig with "fairlead account add NAME --kubeconfig FILE"`
	case s.KubeconfigSecret != nil:
		return "update the credentials in " + s.KubeconfigSecret.String() + ", which the agent reloads automatically"
	default:
		return "update the credentials in " + s.KubeconfigFile + ", which the agent reloads within seconds"
	}
}

// filePollInterval and secretPollInterval are how often a kubeconfig file and a secret are checked for changes. Polling
// a file costs a few system calls, while polling a secret costs a request.
const (
	filePollInterval   = 2 * time.Second
	secretPollInterval = 30 * time.Second
)

// sourceReader reads an account's credentials from a file, a secret store, an inline kubeconfig or the pod's service
// account.
type sourceReader struct {
	location     Location
	policy       Policy
	secretReader *secrets.Reader
	pollInterval time.Duration

	// lastFingerprint is the statFingerprint of watchedFiles at the last read.
	lastFingerprint string
	watchedFiles    []string
}

// read returns the current ClusterAccess, or nil if the source is unchanged since the last call. It is not safe for
// concurrent use.
func (s *sourceReader) read(ctx context.Context) (*ClusterAccess, error) {
	// Take the fingerprint before reading, so that the next call detects a concurrent change.
	fingerprint := ""
	if s.location.InlineKubeconfig != nil && s.lastFingerprint != "" {
		return nil, nil
	}
	if s.location.KubeconfigSecret == nil && s.location.InlineKubeconfig == nil {
		if fingerprint = statFingerprint(s.watchedFiles); fingerprint != "" && fingerprint == s.lastFingerprint {
			return nil, nil
		}
	}
	access, files, err := s.load(ctx)
	if err == nil && !s.location.InCluster {
		err = kubeconfigs.CheckServer(s.location.Server, access.RESTConfig.Host)
	}
	if err != nil || !slices.Equal(files, s.watchedFiles) {
		// Clear the fingerprint, so that the next call reads the files even if their metadata is unchanged.
		fingerprint = ""
	}
	if s.location.InlineKubeconfig != nil && err == nil {
		fingerprint = "inline"
	}
	s.watchedFiles, s.lastFingerprint = files, fingerprint
	if s.location.KubeconfigSecret != nil && reasoncode.FromError(err) != "" {
		return nil, fmt.Errorf("kubeconfig from %w", err) // The secret reader's errors start with the reference.
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.location, err)
	}
	access.CertificateValidity = clientCertificateValidity(access.RESTConfig)
	access.RejectionHint = s.location.rejectionHint()
	return access, nil
}

// load reads the credentials. It also returns the files that it read, even on error.
func (s *sourceReader) load(ctx context.Context) (*ClusterAccess, []string, error) {
	switch {
	case s.location.InCluster:
		return s.loadInCluster()
	case s.location.InlineKubeconfig != nil:
		access, err := s.policy.parseDynamicKubeconfig(s.location.InlineKubeconfig, s.location.Context)
		return access, nil, err
	case s.location.KubeconfigSecret != nil:
		content, err := s.secretReader.Read(ctx, *s.location.KubeconfigSecret)
		if err != nil {
			return nil, nil, err
		}
		access, _, err := s.policy.parseKubeconfig(content, s.location.Context, "")
		if err != nil {
			return nil, nil, err
		}
		access.Digest = digest(content)
		return access, nil, nil
	}
	files := []string{s.location.KubeconfigFile}
	content, err := textfile.ReadBytes(s.location.KubeconfigFile)
	if err != nil {
		return nil, files, err
	}
	access, referenced, err := s.policy.parseKubeconfig(content, s.location.Context,
		filepath.Dir(s.location.KubeconfigFile))
	files = append(files, referenced...)
	if err != nil {
		return nil, files, err
	}
	// Hash the kubeconfig content that was parsed instead of reading the file again. A second read could return newer
	// content, which the next poll would mistake for unchanged. The referenced files can be hashed now, because
	// client-go reads them only later.
	access.Digest, err = digestFiles(referenced, content)
	return access, files, err
}

func (s *sourceReader) loadInCluster() (*ClusterAccess, []string, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, nil, fmt.Errorf("the agent is not running in a pod with a service account: %w", err)
	}
	files := []string{config.BearerTokenFile, config.CAFile}
	sum, err := digestFiles(files)
	return &ClusterAccess{RESTConfig: config, DefaultNamespace: podNamespace(), Digest: sum}, files, err
}

// namespaceFile is the file in which Kubernetes provides the pod's namespace.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

func podNamespace() string {
	if ns := os.Getenv("POD_NAMESPACE"); ns != "" {
		return ns
	}
	if content, err := textfile.ReadBytes(namespaceFile); err == nil {
		if ns := strings.TrimSpace(string(content)); ns != "" {
			return ns
		}
	}
	return "default"
}

func digest(contents ...[]byte) string {
	sum := sha256.New()
	for _, c := range contents {
		_, _ = fmt.Fprintf(sum, "%d:", len(c))
		_, _ = sum.Write(c)
	}
	return hex.EncodeToString(sum.Sum(nil))
}

func digestFiles(files []string, contents ...[]byte) (string, error) {
	for _, f := range files {
		if f == "" {
			continue
		}
		content, err := textfile.ReadBytes(f)
		if err != nil {
			return "", err
		}
		contents = append(contents, content)
	}
	return digest(contents...), nil
}

// mtimeGracePeriod allows for the coarse resolution of modification times. A file that was modified more recently than
// this could be written again without a change to its modification time.
const mtimeGracePeriod = 2 * time.Second

// statFingerprint returns a fingerprint of the files' metadata, or "" if the files must be read. It follows symbolic
// links, to detect updates of mounted volumes.
func statFingerprint(files []string) string {
	var b strings.Builder
	for _, f := range files {
		if f == "" {
			continue
		}
		info, err := os.Stat(f)
		if err != nil || time.Since(info.ModTime()) < mtimeGracePeriod {
			return ""
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		if !ok {
			return ""
		}
		_, _ = fmt.Fprintf(&b, "%d %d %d %d\n", stat.Dev, stat.Ino, info.Size(), info.ModTime().UnixNano())
	}
	return b.String()
}
