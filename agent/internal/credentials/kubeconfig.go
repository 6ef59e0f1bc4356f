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
	Stamp string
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
func (p Policy) parse(content []byte, context, dir string) (*Access, []string, error) {
	file, err := kubeconfigs.Read(content)
	if err != nil {
		return nil, nil, err
	}
	chosen, err := file.Context(context)
	if err != nil {
		return nil, nil, err
	}
	files, err := p.localFiles(chosen, dir)
	if err != nil {
		return nil, files, err
	}
	if err := p.check(chosen); err != nil {
		return nil, files, err
	}
	var tokens cloud.Tokens
	if p.dynamic && chosen.User.Exec != nil {
		if tokens, err = p.given(chosen); err != nil {
			return nil, files, err
		}
		chosen.User.Exec = nil
	}
	config := clientConfig(chosen)
	if dir != "" {
		p.ExecPlugins = absolute(config, p.ExecPlugins, dir)
	}
	if tokens == nil {
		if tokens, err = p.programs(config, dir == ""); err != nil {
			return nil, files, err
		}
	}
	if provider := chosen.User.Provider; provider != nil {
		if tokens, err = oidc(provider, stamp(content, []byte(chosen.Name))); err != nil {
			return nil, files, fmt.Errorf("auth-provider: %w", err)
		}
	}
	made, err := clientcmd.NewDefaultClientConfig(*config, &clientcmd.ConfigOverrides{}).ClientConfig()
	if err != nil {
		return nil, files, err
	}
	if err := checkTLS(made); err != nil {
		return nil, files, err
	}
	notes := file.Notes
	if !rest.IsConfigTransportTLS(*made) {
		tokens = nil
		if !reflect.ValueOf(chosen.User).IsZero() {
			notes = append(notes, "server: "+made.Host+" does not use HTTPS, so credentials are not sent to it")
		}
	}
	if tokens != nil {
		server, _, err := rest.DefaultServerUrlFor(made)
		if err != nil {
			return nil, files, err
		}
		source := transport.NewCachedTokenSource(tokenSource{tokens})
		made.Wrap(func(next http.RoundTripper) http.RoundTripper {
			return &only{server.Host, transport.ResettableTokenSourceWrapTransport(source)(next), next}
		})
	}
	namespace := chosen.Namespace
	if namespace == "" {
		namespace = "default"
	}
	return &Access{Config: made, Namespace: namespace, Notes: notes}, files, nil
}

// inline reads a kubeconfig that holds data alone: the bridge has checked that already, and this agent believes
// nobody.
func (p Policy) inline(content []byte, context string) (*Access, error) {
	file, err := kubeconfigs.Read(content)
	if err != nil {
		return nil, err
	}
	chosen, err := file.Context(context)
	switch {
	case err != nil:
		return nil, err
	case chosen.Cluster.ProxyURL != "":
		return nil, errors.New("proxy-url is not allowed in a dynamic account's kubeconfig")
	}
	p.dynamic = true
	access, _, err := p.parse(content, context, "")
	if err != nil {
		return nil, err
	}
	access.Stamp = stamp(content)
	return access, nil
}

// localFiles makes paths absolute and returns them.
func (p Policy) localFiles(chosen *kubeconfigs.Context, dir string) ([]string, error) {
	if dir == "" {
		var errs []error
		for _, r := range chosen.References() {
			errs = append(errs, fmt.Errorf("%s: %s: a kubeconfig from a secret store cannot reference files; put the content in %s", r.Field, r.Path, r.Inline))
		}
		return nil, errors.Join(errs...)
	}
	chosen.Below(dir)
	var files []string
	for _, r := range chosen.References() {
		files = append(files, r.Path)
	}
	slices.Sort(files)
	return files, chosen.Tidy()
}

// check refuses by name what client-go would refuse in words about flags, or with a text that quotes a credential.
func (p Policy) check(chosen *kubeconfigs.Context) error {
	c, u := &chosen.Cluster, &chosen.User
	if err := apart(c, u); err != nil {
		return err
	}
	authority := "certificate-authority-data"
	if c.AuthorityFile != "" {
		authority = "certificate-authority"
	}
	switch {
	case p.insecure:
		c.Insecure, c.Authority, c.AuthorityFile = true, nil, ""
	case c.Insecure && (len(c.Authority) > 0 || c.AuthorityFile != ""):
		return fmt.Errorf("%s and insecure-skip-tls-verify are mutually exclusive; remove one of them", authority)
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
func apart(c *kubeconfigs.Cluster, u *kubeconfigs.User) error {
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
func clientConfig(chosen *kubeconfigs.Context) *clientcmdapi.Config {
	c, u := &chosen.Cluster, &chosen.User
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
	config.CurrentContext = chosen.Name
	config.Clusters[chosen.ClusterName] = cluster
	config.AuthInfos[chosen.UserName] = user
	config.Contexts[chosen.Name] = &clientcmdapi.Context{Cluster: chosen.ClusterName, AuthInfo: chosen.UserName,
		Namespace: chosen.Namespace}
	return config
}

// absolute has a command with a slash begin where the kubeconfig is, as kubectl does. It returns the commands that
// may be run, with those added that are named in the same way.
func absolute(config *clientcmdapi.Config, allowed []string, dir string) []string {
	for _, a := range config.AuthInfos {
		if a.Exec == nil || filepath.IsAbs(a.Exec.Command) || !strings.Contains(a.Exec.Command, "/") {
			continue
		}
		named := a.Exec.Command
		a.Exec.Command = filepath.Join(dir, named)
		if slices.Contains(allowed, named) {
			return append(slices.Clone(allowed), a.Exec.Command)
		}
	}
	return allowed
}
