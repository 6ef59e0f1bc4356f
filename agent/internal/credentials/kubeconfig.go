package credentials

import (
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
)

// Access is how to reach an API server.
type Access struct {
	// Config is the caller's to change a copy of.
	Config *rest.Config
	// Namespace is the default one.
	Namespace string
	// Stamp is equal for what was made of the same things.
	Digest string
	// Remedy is what to do when the API server refuses it.
	Remedy string
	// Notes say what counts for nothing in the kubeconfig although somebody may have meant it.
	Notes []string
}

// Policy says what a kubeconfig may ask for.
type Policy struct {
	// ExecPlugins are the commands that may be run, as kubeconfigs name them: by path, or by name.
	ExecPlugins []string
	// Cloud fetches tokens of managed clusters.
	Cloud *cloud.Cloud
	// insecure: the account does not have the API server's certificate checked, whatever the kubeconfig says.
	insecure bool
	// dynamic: a bridge gave the kubeconfig to the agent; no program is started for it.
	dynamic bool
}

// parse reads a kubeconfig's context ("": its current one). dir is where relative paths in it begin; "": it may name
// no files, because it does not come from one. It returns the files that it names.
func (p Policy) parseKubeconfig(content []byte, context, dir string) (*Access, []string, error) {
	file, err := kubeconfigs.Read(content)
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
	if p.dynamic && kubeContext.User.Exec != nil {
		if tokens, err = p.dynamicAccountTokens(kubeContext); err != nil {
			return nil, files, err
		}
		kubeContext.User.Exec = nil
	}
	config := clientConfig(kubeContext)
	if dir != "" {
		p.ExecPlugins = resolveExecPath(config, p.ExecPlugins, dir)
	}
	if tokens == nil {
		if tokens, err = p.resolveExec(config, dir == ""); err != nil {
			return nil, files, err
		}
	}
	if provider := kubeContext.User.Provider; provider != nil {
		if tokens, err = oidcTokens(provider, digest(content, []byte(kubeContext.Name))); err != nil {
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
	notes := file.Notes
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
	namespace := kubeContext.Namespace
	if namespace == "" {
		namespace = "default"
	}
	return &Access{Config: restConfig, Namespace: namespace, Notes: notes}, files, nil
}

// inline reads a kubeconfig that holds data alone: the bridge has checked that already, and this agent believes
// nobody.
func (p Policy) parseDynamicKubeconfig(content []byte, context string) (*Access, error) {
	file, err := kubeconfigs.Read(content)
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
	p.dynamic = true
	access, _, err := p.parseKubeconfig(content, context, "")
	if err != nil {
		return nil, err
	}
	access.Digest = digest(content)
	return access, nil
}

// localFiles makes paths absolute and returns them.
func (p Policy) resolveFiles(kubeContext *kubeconfigs.Context, dir string) ([]string, error) {
	if dir == "" {
		var errs []error
		for _, r := range kubeContext.References() {
			errs = append(errs, fmt.Errorf("%s: %s: a kubeconfig from a secret store cannot reference files; put the content in %s", r.Field, r.Path, r.Inline))
		}
		return nil, errors.Join(errs...)
	}
	kubeContext.Below(dir)
	var files []string
	for _, r := range kubeContext.References() {
		files = append(files, r.Path)
	}
	slices.Sort(files)
	return files, kubeContext.Tidy()
}

// check refuses by name what client-go would refuse in words about flags, or with a text that quotes a credential.
func (p Policy) validateContext(kubeContext *kubeconfigs.Context) error {
	c, u := &kubeContext.Cluster, &kubeContext.User
	if err := extractUserInfo(c, u); err != nil {
		return err
	}
	caField := "certificate-authority-data"
	if c.AuthorityFile != "" {
		caField = "certificate-authority"
	}
	switch {
	case p.insecure:
		c.Insecure, c.Authority, c.AuthorityFile = true, nil, ""
	case c.Insecure && (len(c.Authority) > 0 || c.AuthorityFile != ""):
		return fmt.Errorf("%s and insecure-skip-tls-verify are mutually exclusive; remove one of them", caField)
	}
	if c.ProxyURL != "" {
		proxy, err := url.Parse(c.ProxyURL)
		if err != nil || proxy.Host == "" || !slices.Contains([]string{"http", "https", "socks5"}, proxy.Scheme) {
			return errors.New("proxy-url: invalid proxy URL; use http://HOST:PORT, https://HOST:PORT or socks5://HOST:PORT")
		}
	}
	if u.Provider != nil {
		if u.Exec != nil {
			return errors.New("auth-provider and exec are mutually exclusive; remove one of them")
		}
		return u.Provider.Check()
	}
	return nil
}

// apart takes name and password out of the server's address, which is shown and logged.
func extractUserInfo(c *kubeconfigs.Cluster, u *kubeconfigs.User) error {
	if !strings.Contains(c.Server, "@") {
		return nil
	}
	address, err := url.Parse(c.Server)
	if err != nil || address.Host == "" {
		return errors.New("server: invalid URL; use the form https://HOST:6443") // the parser's error quotes it
	}
	if user := address.User; user != nil && u.Username == "" {
		u.Username = user.Username()
		u.Password, _ = user.Password()
	}
	address.User = nil
	c.Server = address.String()
	return nil
}

// clientConfig is the context as client-go has it. The tokens of an auth-provider are fetched apart from that.
func clientConfig(kubeContext *kubeconfigs.Context) *clientcmdapi.Config {
	c, u := &kubeContext.Cluster, &kubeContext.User
	cluster := &clientcmdapi.Cluster{Server: c.Server, TLSServerName: c.ServerName, InsecureSkipTLSVerify: c.Insecure,
		CertificateAuthority:     c.AuthorityFile,
		CertificateAuthorityData: c.Authority, ProxyURL: c.ProxyURL, DisableCompression: c.DisableCompression}
	if c.ExecConfig != nil {
		cluster.Extensions = map[string]runtime.Object{kubeconfigs.ExecExtension: &runtime.Unknown{Raw: c.ExecConfig,
			ContentType: runtime.ContentTypeJSON}}
	}
	user := &clientcmdapi.AuthInfo{
		ClientCertificate: u.CertificateFile, ClientCertificateData: u.Certificate, ClientKey: u.KeyFile,
		ClientKeyData: u.Key,
		Token:         u.Token, TokenFile: u.TokenFile, Username: u.Username, Password: u.Password,
		Impersonate: u.As, ImpersonateUID: u.AsUID, ImpersonateGroups: u.AsGroups, ImpersonateUserExtra: u.AsExtra,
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

// absolute has a command with a slash begin where the kubeconfig is, as kubectl does. It returns the commands that
// may be run, with those added that are named in the same way.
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
