package detect

import (
	"cmp"
	"crypto/x509"
	"errors"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/textfile"
)

// Options are the flags of "fairlead install". If a field is empty, its value is detected or a default is used.
type Options struct {
	Method    spinnaker.Method
	Registry  string
	OutputDir string
	// BasePath is the path of the user's kustomization, SpinnakerService file or Halyard directory.
	BasePath string
	// ClusterSelection is the cluster and the namespace that the user selected.
	ClusterSelection discovery.ClusterSelection
	// Cluster is the cluster from which settings are detected. It is nil if the command runs offline.
	Cluster *discovery.Cluster

	AgentAddress             string
	TLSNames                 []string
	LoadBalancerSourceRanges []string
	ServiceAnnotations       []string

	// CacheMode is one of CacheModes.
	CacheMode              string
	DatabaseDSN            string
	DatabaseUser           string
	DatabasePasswordFile   string
	DatabasePasswordSecret string
	DatabaseCAFile         string
	DatabaseCASecret       string

	ImagePullSecret  string
	BridgeConfigFile string
	BridgeExtrasFile string
	HealthFailAfter  string
	FiatURL          string
	PluginsRootPath  string
	UseExistingKey   bool
	// SplitClouddriver means that Clouddriver runs as separate -rw, -ro and -caching services. OpenShift means that the
	// cluster assigns user and group IDs. CoexistWithArmory means that the Armory Scale Agent keeps port 9091. Each
	// field is nil unless the user set its flag.
	SplitClouddriver, OpenShift, CoexistWithArmory *bool
	// DeckPlugin selects whether Gate serves the Deck plugin. It is nil unless the user set its flag.
	DeckPlugin *bool
}

// Validate checks the options without reading the base or the cluster.
func (o *Options) Validate() error {
	if err := o.validateValues(); err != nil {
		return err
	}
	if o.Registry == "" && !o.updatesOutput() {
		return report.InvalidOptionf(`--registry is required; specify the registry that "make push" uploaded the images to, ` +
			"such as registry.example.com/fairlead")
	}
	if o.OutputDir == "" {
		return report.InvalidOptionf("--output-dir is required; specify a new or empty directory")
	}
	if o.updatesOutput() {
		return nil
	}
	return CheckOutputDir(o.OutputDir)
}

// updatesOutput reports whether the output directory has the record of an earlier run.
func (o *Options) updatesOutput() bool {
	return o.OutputDir != "" && spinnaker.IsFile(filepath.Join(o.OutputDir, RecordFile))
}

// validateValues checks the options that are set.
func (o *Options) validateValues() error {
	if o.Method != "" && !slices.Contains(spinnaker.MethodNames(), string(o.Method)) {
		return report.InvalidOptionf("--method: unknown method %q; valid methods are %s", o.Method, strings.Join(spinnaker.MethodNames(), ", "))
	}
	if o.CacheMode != "" && !slices.Contains(CacheModes(), o.CacheMode) {
		return report.InvalidOptionf("--cache-mode: unknown mode %q; use sql, or polling if Clouddriver keeps its cache in Redis",
			o.CacheMode)
	}
	if err := release.ValidateRegistry(o.Registry); o.Registry != "" && err != nil {
		return report.InvalidOptionf("--registry: %v", err)
	}
	if o.ClusterSelection.Namespace != "" && len(validation.IsDNS1123Label(o.ClusterSelection.Namespace)) > 0 {
		return report.InvalidOptionf("--namespace: invalid namespace %q; use at most 63 lowercase letters, digits, and hyphens",
			o.ClusterSelection.Namespace)
	}
	if o.ImagePullSecret != "" && len(validation.IsDNS1123Subdomain(o.ImagePullSecret)) > 0 {
		return report.InvalidOptionf("--image-pull-secret: invalid value; specify the name of a Secret in Spinnaker's namespace")
	}
	if o.PluginsRootPath != "" && !strings.HasPrefix(o.PluginsRootPath, "/") {
		return report.InvalidOptionf("--plugins-root-path: %q is not an absolute path; use a value such as %s", o.PluginsRootPath,
			halyardPluginsPath)
	}
	if u, err := url.Parse(o.FiatURL); o.FiatURL != "" &&
		(err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https") {
		return report.InvalidOptionf("--fiat-url: invalid URL; use a URL without credentials, such as http://spin-fiat:7003")
	}
	if limit, err := time.ParseDuration(o.HealthFailAfter); o.HealthFailAfter != "" && (err != nil || limit < 0) {
		return report.InvalidOptionf("--fail-after: invalid duration %q; use a value such as 5m, or 0s to turn it off", o.HealthFailAfter)
	}
	return cmp.Or(o.validateAgentAccess(), o.validateDatabase())
}

func (o *Options) validateAgentAccess() error {
	if _, _, ok := splitAddress(o.AgentAddress); o.AgentAddress != "" && !ok {
		return report.InvalidOptionf("--agent-address: invalid address %q; use HOST or HOST:PORT, such as bridges.example.com:9091",
			o.AgentAddress)
	}
	for _, name := range o.TLSNames {
		if !isHost(name) {
			return report.InvalidOptionf("--tls-name: invalid name %q; use a lowercase DNS name or an IP address, without a port", name)
		}
	}
	for _, cidr := range o.LoadBalancerSourceRanges {
		prefix, err := netip.ParsePrefix(cidr)
		if err != nil {
			return report.InvalidOptionf("--load-balancer-source-range: invalid CIDR %q; use a value such as 10.0.0.0/8", cidr)
		}
		if prefix != prefix.Masked() {
			return report.InvalidOptionf("--load-balancer-source-range: %q has host bits set; use %s or %s/%d", cidr, prefix.Masked(),
				prefix.Addr(), prefix.Addr().BitLen())
		}
	}
	for _, annotation := range o.ServiceAnnotations {
		if key, _, ok := strings.Cut(annotation, "="); !ok || len(content.IsLabelKey(key)) > 0 {
			return report.InvalidOptionf("--service-annotation: invalid annotation %q; use KEY=VALUE", annotation)
		}
	}
	return nil
}

func (o *Options) validateDatabase() error {
	if o.DatabaseDSN != "" {
		// The user may be detected later, so any name will do.
		connection, err := dsn.Parse(o.DatabaseDSN, dsn.Settings{User: cmp.Or(o.DatabaseUser, defaultDatabaseUser)})
		switch {
		case err != nil:
			return report.InvalidOptionf("--database-dsn: %v", err)
		case connection.Password != "":
			return report.InvalidOptionf("--database-dsn: must not contain a password; " + PasswordFlagsHint)
		case !connection.IsTCP:
			return report.InvalidOptionf("--database-dsn: must have a TCP address; use the format %s", dsn.Formats)
		}
	}
	references := map[string]string{"password": o.DatabasePasswordSecret, "ca": o.DatabaseCASecret}
	for _, name := range slices.Sorted(maps.Keys(references)) {
		if _, ok := parseSecretKey(references[name]); references[name] != "" && !ok {
			return report.InvalidOptionf("--database-%s-secret: invalid reference; use SECRET/KEY, such as clouddriver-database/%s",
				name, name)
		}
	}
	return nil
}

// splitAddress parses HOST or HOST:PORT. The port defaults to AgentPort.
func splitAddress(address string) (host string, port int, ok bool) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return address, AgentPort, isHost(address)
	}
	port, err = strconv.Atoi(portText)
	return host, port, err == nil && len(validation.IsValidPortNum(port)) == 0 && isHost(host)
}

func isHost(name string) bool {
	return net.ParseIP(name) != nil || len(validation.IsDNS1123Subdomain(name)) == 0
}

func parseSecretKey(text string) (spinnaker.SecretKeyRef, bool) {
	secret, key, _ := strings.Cut(text, "/")
	return spinnaker.SecretKeyRef{Secret: secret, Key: key},
		len(validation.IsDNS1123Subdomain(secret)) == 0 && len(validation.IsConfigMapKey(key)) == 0
}

func readPasswordFile(file string) ([]byte, error) {
	password, err := textfile.ReadSecret(file)
	if err != nil {
		// Keep the path out of the error message, because the user may have passed the password instead of a path.
		return nil, report.InvalidOptionf("--database-password-file: cannot read the file; specify a file that contains the password")
	}
	if password == "" {
		return nil, report.InvalidOptionf("--database-password-file: %s is empty; write the password to it", file)
	}
	return []byte(password), nil
}

func readCAFile(file string) ([]byte, error) {
	certificates, err := textfile.ReadBytes(file)
	if err != nil {
		return nil, report.InvalidOptionf("--database-ca-file: %v; specify a PEM file with the database's CA certificates", err)
	}
	if !x509.NewCertPool().AppendCertsFromPEM(certificates) {
		return nil, report.InvalidOptionf("--database-ca-file: %s contains no PEM certificate; specify the database's CA bundle", file)
	}
	return certificates, nil
}

// CheckOutputDir returns an error unless the directory is empty or does not exist.
func CheckOutputDir(directory string) error {
	if spinnaker.IsFile(directory) {
		return report.InvalidOptionf("--output-dir: %s is a file; specify a new or empty directory", directory)
	}
	existing, err := os.ReadDir(directory)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return report.InvalidOptionf("--output-dir: %v; specify a new or empty directory", err)
	}
	if len(existing) > 0 {
		return report.InvalidOptionf("--output-dir: %s is not empty, and has no %s of an earlier run; specify a new or empty directory", directory,
			RecordFile)
	}
	return nil
}

// ResolvePath returns an absolute path without symbolic links. The end of the path does not have to exist.
func ResolvePath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	resolved, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) || filepath.Dir(path) == path {
		return resolved, err
	}
	parent, err := ResolvePath(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}
