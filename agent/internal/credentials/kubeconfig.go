package credentials

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/transport"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	kubeconfigs "github.com/fairlead/fairlead/internal/kubeconfig"
	"github.com/fairlead/fairlead/internal/netproxy"
)

// ClusterAccess holds the address and credentials of an API server.
type ClusterAccess struct {
	// RESTConfig is the client-go configuration for the API server. All users of the ClusterAccess share it, so a
	// caller that needs different settings must modify a copy (rest.CopyConfig).
	RESTConfig *rest.Config
	// DefaultNamespace is the namespace for operations that do not specify a namespace. It comes from the kubeconfig
	// context or the pod.
	DefaultNamespace string
	// Digest is a hash of the kubeconfig and the files that it references. It is used to detect changed credentials.
	Digest string
	// RejectionHint is advice for the user on what to do if the API server rejects the credentials.
	RejectionHint string
	// Warnings describe the parts of the kubeconfig that the agent ignores.
	Warnings []string
	// CertificateValidity is the validity period of the client certificate, or zero if there is none.
	CertificateValidity Validity
}

// Policy controls which exec plugins a kubeconfig may run, and provides the built-in replacements for cloud plugins.
type Policy struct {
	// AllowedExecPlugins lists the commands that a kubeconfig may run, by path or by name.
	AllowedExecPlugins []string
	// Cloud fetches tokens for EKS, GKE and AKS clusters.
	Cloud *cloud.Cloud
	// skipTLSVerify disables verification of the API server's certificate, regardless of the kubeconfig.
	skipTLSVerify bool
	// isDynamicAccount is set for the kubeconfig of a dynamic account, which never runs exec plugins.
	isDynamicAccount bool
}

// parseKubeconfig parses the named context of a kubeconfig, or the current context if context is empty. It also returns
// the files that the context references. Relative paths are resolved against dir. If dir is empty, the kubeconfig did
// not come from a file and must not reference files.
func (p Policy) parseKubeconfig(content []byte, context, dir string) (*ClusterAccess, []string, error) {
	file, err := kubeconfigs.Parse(content)
	if err != nil {
		return nil, nil, err
	}
	kubeContext, err := file.Context(context)
	if err != nil {
		return nil, nil, err
	}
	files, err := p.resolveFiles(kubeContext, dir)
	if err != nil {
		return nil, files, err
	}
	if err := p.validateContext(kubeContext); err != nil {
		return nil, files, err
	}
	var tokens cloud.TokenFunc
	if p.isDynamicAccount && kubeContext.User.Exec != nil {
		if tokens, err = p.dynamicAccountTokenFunc(kubeContext); err != nil {
			return nil, files, err
		}
		kubeContext.User.Exec = nil
	}
	config := toClientConfig(kubeContext)
	if dir != "" {
		p.AllowedExecPlugins = resolveExecPath(config, p.AllowedExecPlugins, dir)
	}
	if tokens == nil {
		if tokens, err = p.resolveExec(config, dir == ""); err != nil {
			return nil, files, err
		}
	}
	if provider := kubeContext.User.Provider; provider != nil {
		if tokens, err = newOIDCTokenFunc(provider, digest(content, []byte(kubeContext.Name))); err != nil {
			return nil, files, fmt.Errorf("auth-provider: %w", err)
		}
	}
	restConfig, err := clientcmd.NewDefaultClientConfig(*config, &clientcmd.ConfigOverrides{}).ClientConfig()
	if err != nil {
		return nil, files, err
	}
	if err := validateTLS(restConfig); err != nil {
		return nil, files, err
	}
	notes := file.Warnings
	if !rest.IsConfigTransportTLS(*restConfig) {
		tokens = nil
		if !reflect.ValueOf(kubeContext.User).IsZero() {
			notes = append(notes, "server: "+restConfig.Host+" does not use HTTPS, so credentials are not sent to it")
		}
	}
	if tokens != nil {
		server, _, err := rest.DefaultServerUrlFor(restConfig)
		if err != nil {
			return nil, files, err
		}
		source := transport.NewCachedTokenSource(tokenSource{tokens})
		restConfig.Wrap(func(next http.RoundTripper) http.RoundTripper {
			return &hostScopedTransport{server.Host, transport.ResettableTokenSourceWrapTransport(source)(next), next}
		})
	}
	namespace := cmp.Or(kubeContext.Namespace, "default")
	return &ClusterAccess{RESTConfig: restConfig, DefaultNamespace: namespace, Warnings: notes}, files, nil
}

// parseDynamicKubeconfig parses the kubeconfig of a dynamic account, which must not reference files. The bridge has
// already validated the kubeconfig, but the agent validates it again.
func (p Policy) parseDynamicKubeconfig(content []byte, context string) (*ClusterAccess, error) {
	file, err := kubeconfigs.Parse(content)
	if err != nil {
		return nil, err
	}
	kubeContext, err := file.Context(context)
	switch {
	case err != nil:
		return nil, err
	case kubeContext.Cluster.ProxyURL != "":
		return nil, errors.New("proxy-url is not allowed in a dynamic account's kubeconfig")
	}
	p.isDynamicAccount = true
	access, _, err := p.parseKubeconfig(content, context, "")
	if err != nil {
		return nil, err
	}
	access.Digest = digest(content)
	return access, nil
}

// resolveFiles makes the context's file paths absolute and returns them.
func (p Policy) resolveFiles(kubeContext *kubeconfigs.Context, dir string) ([]string, error) {
	if dir == "" {
		var errs []error
		for _, r := range kubeContext.FileReferences() {
			errs = append(errs, fmt.Errorf("%s: %s: a kubeconfig from a secret store cannot reference files; put the content in %s", r.Field, r.Path, r.InlineField))
		}
		return nil, errors.Join(errs...)
	}
	kubeContext.ResolvePaths(dir)
	var files []string
	for _, r := range kubeContext.FileReferences() {
		files = append(files, r.Path)
	}
	slices.Sort(files)
	return files, kubeContext.InlineMalformedFiles()
}

// validateContext validates the context's fields and returns an error that names the invalid field. client-go's own
// errors would refer to command-line flags or quote a credential.
func (p Policy) validateContext(kubeContext *kubeconfigs.Context) error {
	c, u := &kubeContext.Cluster, &kubeContext.User
	if err := extractUserInfo(c, u); err != nil {
		return err
	}
	caField := "certificate-authority-data"
	if c.CAFile != "" {
		caField = "certificate-authority"
	}
	switch {
	case p.skipTLSVerify:
		c.InsecureSkipTLSVerify, c.CAData, c.CAFile = true, nil, ""
	case c.InsecureSkipTLSVerify && (len(c.CAData) > 0 || c.CAFile != ""):
		return fmt.Errorf("%s and insecure-skip-tls-verify are mutually exclusive; remove one of them", caField)
	}
	if err := netproxy.ValidateKubeconfigURL(c.ProxyURL); err != nil {
		return err
	}
	if u.Provider != nil {
		if u.Exec != nil {
			return errors.New("auth-provider and exec are mutually exclusive; remove one of them")
		}
		return u.Provider.Validate()
	}
	return nil
}

// extractUserInfo moves the user name and password out of the server URL, because the URL is displayed and logged.
func extractUserInfo(c *kubeconfigs.Cluster, u *kubeconfigs.User) error {
	if !strings.Contains(c.Server, "@") {
		return nil
	}
	address, err := url.Parse(c.Server)
	if err != nil || address.Host == "" {
		return errors.New("server: invalid URL; use the form https://HOST:6443") // Omit the parser's error, which would quote the URL and its password.
	}
	if user := address.User; user != nil && u.Username == "" {
		u.Username = user.Username()
		u.Password, _ = user.Password()
	}
	address.User = nil
	c.Server = address.String()
	return nil
}

// toClientConfig converts a context to client-go's format. It omits the auth-provider, whose tokens are fetched
// separately.
func toClientConfig(kubeContext *kubeconfigs.Context) *clientcmdapi.Config {
	c, u := &kubeContext.Cluster, &kubeContext.User
	cluster := &clientcmdapi.Cluster{Server: c.Server, TLSServerName: c.ServerName,
		InsecureSkipTLSVerify: c.InsecureSkipTLSVerify, CertificateAuthority: c.CAFile,
		CertificateAuthorityData: c.CAData, ProxyURL: c.ProxyURL, DisableCompression: c.DisableCompression}
	if c.ExecConfig != nil {
		cluster.Extensions = map[string]runtime.Object{kubeconfigs.ExecExtensionName: &runtime.Unknown{
			Raw: c.ExecConfig, ContentType: runtime.ContentTypeJSON}}
	}
	user := &clientcmdapi.AuthInfo{
		ClientCertificate: u.CertificateFile, ClientCertificateData: u.Certificate, ClientKey: u.KeyFile,
		ClientKeyData: u.Key,
		Token:         u.Token, TokenFile: u.TokenFile, Username: u.Username, Password: u.Password,
		Impersonate: u.ImpersonateUser, ImpersonateUID: u.ImpersonateUID, ImpersonateGroups: u.ImpersonateGroups,
		ImpersonateUserExtra: u.ImpersonateUserExtra,
	}
	if e := u.Exec; e != nil {
		user.Exec = &clientcmdapi.ExecConfig{APIVersion: e.APIVersion, Command: e.Command, Args: e.Args,
			InstallHint:        e.InstallHint,
			ProvideClusterInfo: e.ProvideClusterInfo,
			InteractiveMode:    clientcmdapi.ExecInteractiveMode(e.InteractiveMode)}
		for _, v := range e.Env {
			user.Exec.Env = append(user.Exec.Env, clientcmdapi.ExecEnvVar{Name: v.Name, Value: v.Value})
		}
	}
	config := clientcmdapi.NewConfig()
	config.CurrentContext = kubeContext.Name
	config.Clusters[kubeContext.ClusterName] = cluster
	config.AuthInfos[kubeContext.UserName] = user
	config.Contexts[kubeContext.Name] = &clientcmdapi.Context{Cluster: kubeContext.ClusterName,
		AuthInfo: kubeContext.UserName, Namespace: kubeContext.Namespace}
	return config
}

// resolveExecPath resolves a relative command that contains a slash against dir, as kubectl does. It returns the
// allowlist, with the resolved path added if the relative path was allowed.
func resolveExecPath(config *clientcmdapi.Config, allowed []string, dir string) []string {
	for _, a := range config.AuthInfos {
		if a.Exec == nil || filepath.IsAbs(a.Exec.Command) || !strings.Contains(a.Exec.Command, "/") {
			continue
		}
		original := a.Exec.Command
		a.Exec.Command = filepath.Join(dir, original)
		if slices.Contains(allowed, original) {
			return append(slices.Clone(allowed), a.Exec.Command)
		}
	}
	return allowed
}
