package kubeconfig

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/yamltree"
)

// Context is a context of a kubeconfig, with its cluster and user.
type Context struct {
	Name, Namespace string
	// ClusterName and UserName are the names of the entries in the file.
	ClusterName, UserName string
	Cluster               Cluster
	User                  User
}

// Cluster holds the connection settings of an API server.
type Cluster struct {
	Server                string     `yaml:"server"`
	CAData                Base64Data `yaml:"certificate-authority-data,omitempty"`
	InsecureSkipTLSVerify bool       `yaml:"insecure-skip-tls-verify,omitempty"`
	ServerName            string     `yaml:"tls-server-name,omitempty"`
	DisableCompression    bool       `yaml:"disable-compression,omitempty"`
	CAFile                string     `yaml:"certificate-authority,omitempty"`
	ProxyURL              string     `yaml:"proxy-url,omitempty"`
	// ExecConfig is the cluster's exec extension (see ExecExtensionName) as JSON, or nil if there is none. An exec
	// plugin
	// receives it if provideClusterInfo is set.
	ExecConfig []byte `yaml:"-"`
}

// User holds the credentials for an API server.
type User struct {
	Certificate          Base64Data          `yaml:"client-certificate-data,omitempty"`
	Key                  Base64Data          `yaml:"client-key-data,omitempty"`
	Token                string              `yaml:"token,omitempty"`
	Username             string              `yaml:"username,omitempty"`
	Password             string              `yaml:"password,omitempty"`
	ImpersonateUser      string              `yaml:"as,omitempty"`
	ImpersonateUID       string              `yaml:"as-uid,omitempty"`
	ImpersonateGroups    []string            `yaml:"as-groups,omitempty"`
	ImpersonateUserExtra map[string][]string `yaml:"as-user-extra,omitempty"`
	CertificateFile      string              `yaml:"client-certificate,omitempty"`
	KeyFile              string              `yaml:"client-key,omitempty"`
	TokenFile            string              `yaml:"tokenFile,omitempty"`
	Provider             *AuthProvider       `yaml:"auth-provider,omitempty"`
	Exec                 *Exec               `yaml:"exec,omitempty"`
}

// AuthProvider is a user's auth-provider.
type AuthProvider struct {
	Name   string            `yaml:"name"`
	Config map[string]string `yaml:"config,omitempty"`
}

// These are configuration keys of the oidc auth-provider.
const (
	OIDCIssuerURL    = "idp-issuer-url"
	OIDCIssuerCAFile = "idp-certificate-authority"
	OIDCIssuerCAData = "idp-certificate-authority-data"
	oidcClientID     = "client-id"
	oidcIDToken      = "id-token"
	oidcRefreshToken = "refresh-token"
)

// Validate returns an error if current Kubernetes clients cannot authenticate with the provider.
func (p *AuthProvider) Validate() error {
	switch {
	case p.Name != "oidc":
		return fmt.Errorf("auth-provider: %q is not supported (Kubernetes clients now support only oidc); use a token, a certificate or an exec plugin", p.Name)
	case p.Config[OIDCIssuerURL] == "" || p.Config[oidcClientID] == "":
		return fmt.Errorf("auth-provider: oidc requires %s and %s", OIDCIssuerURL, oidcClientID)
	case p.Config[oidcIDToken] == "" && p.Config[oidcRefreshToken] == "":
		return fmt.Errorf("auth-provider: oidc has neither %s nor %s; log in once with the tool that created the kubeconfig", oidcIDToken, oidcRefreshToken)
	}
	return nil
}

// Exec is an exec plugin, a program that prints credentials.
type Exec struct {
	APIVersion         string   `yaml:"apiVersion,omitempty"`
	Command            string   `yaml:"command"`
	Args               []string `yaml:"args,omitempty"`
	Env                []EnvVar `yaml:"env,omitempty"`
	InstallHint        string   `yaml:"installHint,omitempty"`
	ProvideClusterInfo bool     `yaml:"provideClusterInfo,omitempty"`
	InteractiveMode    string   `yaml:"interactiveMode,omitempty"`
}

// EnvVar is an environment variable of an exec plugin.
type EnvVar struct {
	Name  string `yaml:"name"`
	Value string `yaml:"value"`
}

// Context returns the named context, or the current context if name is empty.
func (f *File) Context(name string) (*Context, error) {
	name = cmp.Or(name, f.CurrentContext)
	if name == "" {
		return nil, fmt.Errorf("current-context is not set; select a context with the account's context setting%s",
			availableNames(f.contexts))
	}
	contextEntry, err := findEntry(f.contexts, "context", name)
	if err != nil {
		return nil, err
	}
	c := &Context{Name: name}
	d := decoder{file: f}
	if err := d.decodeFields(contextEntry.body, fieldTargets{"cluster": &c.ClusterName, "user": &c.UserName,
		"namespace": &c.Namespace, "extensions": ignoreField}); err != nil {
		return nil, fmt.Errorf("context %q: %w", name, err)
	}
	for _, text := range []*string{&c.ClusterName, &c.UserName, &c.Namespace} {
		*text = strings.TrimSpace(*text)
	}
	if c.ClusterName == "" {
		return nil, fmt.Errorf("context %q: %sno cluster is specified", name, linePrefix(contextEntry.line))
	}
	cluster, err := findEntry(f.clusters, "cluster", c.ClusterName)
	if err != nil {
		return nil, fmt.Errorf("%w, but context %q refers to it", err, name)
	}
	if err := d.decodeCluster(cluster.body, &c.Cluster); err != nil {
		return nil, fmt.Errorf("cluster %q: %w", c.ClusterName, err)
	}
	if c.Cluster.Server == "" {
		return nil, fmt.Errorf("cluster %q: %sno server is specified%s", c.ClusterName, linePrefix(cluster.line), f.spellingHint("server"))
	}
	if c.UserName == "" {
		return c, nil
	}
	user, err := findEntry(f.users, "user", c.UserName)
	if err != nil {
		return nil, fmt.Errorf("%w, but context %q refers to it", err, name)
	}
	if err := d.decodeUser(user.body, &c.User); err != nil {
		return nil, fmt.Errorf("user %q: %w", c.UserName, err)
	}
	return c, nil
}

// spellingHint returns the warning about a misspelling of key, for use in the error that reports the key as missing. It
// returns "" if there is no such warning.
func (f *File) spellingHint(key string) string {
	for _, n := range f.Warnings {
		if strings.HasSuffix(n, "the correct spelling is "+key) {
			return " (" + n + ")"
		}
	}
	return ""
}

func findEntry(list []namedEntry, kind, name string) (*namedEntry, error) {
	var found *namedEntry
	for i := range list {
		switch {
		case list[i].name != name:
		case found != nil:
			return nil, fmt.Errorf("%sduplicate %s %q (first defined on line %d); remove one of them", linePrefix(list[i].line),
				kind, name, found.line)
		default:
			found = &list[i]
		}
	}
	if found == nil {
		return nil, fmt.Errorf("%s %q does not exist%s", kind, name, availableNames(list))
	}
	if found.body == nil {
		found.body = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
	}
	return found, nil
}

// availableNames formats up to ten entry names for an error message.
func availableNames(list []namedEntry) string {
	var names []string
	for _, e := range list {
		if len(names) == 10 {
			names = append(names, "…")
			break
		}
		names = append(names, e.name)
	}
	if len(names) == 0 {
		return ""
	}
	return " (available: " + strings.Join(names, ", ") + ")"
}

func (d decoder) decodeCluster(n *yaml.Node, c *Cluster) error {
	err := d.decodeFields(n, fieldTargets{
		"server": &c.Server, "certificate-authority-data": &c.CAData, "certificate-authority": &c.CAFile,
		"insecure-skip-tls-verify": &c.InsecureSkipTLSVerify,
		"tls-server-name":          &c.ServerName,
		"disable-compression":      &c.DisableCompression,
		"proxy-url":                &c.ProxyURL,
		"extensions":               func(n *yaml.Node) error { return d.decodeExtensions(n, c) },
	})
	for _, text := range []*string{&c.Server, &c.ServerName, &c.ProxyURL, &c.CAFile} {
		*text = strings.TrimSpace(*text)
	}
	return err
}

// ExecExtensionName is the name of the cluster extension that is passed to exec plugins.
const ExecExtensionName = "client.authentication.k8s.io/exec"

func (d decoder) decodeExtensions(n *yaml.Node, c *Cluster) error {
	if n.Kind != yaml.SequenceNode {
		return errors.New("expected a list")
	}
	for _, item := range n.Content {
		var name string
		var body *yaml.Node
		err := d.decodeFields(yamltree.ResolveAlias(item), fieldTargets{"name": &name,
			"extension": func(n *yaml.Node) error { body = n; return nil }})
		if err != nil {
			return err
		}
		if name != ExecExtensionName || body == nil {
			continue
		}
		var value any
		if err = body.Decode(&value); err == nil {
			c.ExecConfig, err = json.Marshal(value)
		}
		if err != nil {
			// Do not wrap err, because it may quote the extension's content.
			return errors.New("cannot parse the extension " + ExecExtensionName)
		}
	}
	return nil
}

func (d decoder) decodeUser(n *yaml.Node, u *User) error {
	err := d.decodeFields(n, fieldTargets{
		"client-certificate-data": &u.Certificate, "client-key-data": &u.Key,
		"client-certificate": &u.CertificateFile, "client-key": &u.KeyFile,
		"token": func(n *yaml.Node) (err error) {
			var text string
			if err = d.decodeValue(n, &text); err == nil {
				u.Token, err = ParseToken([]byte(text))
			}
			return err
		},
		"tokenFile": &u.TokenFile, "username": &u.Username, "password": &u.Password,
		"as": &u.ImpersonateUser, "as-uid": &u.ImpersonateUID, "as-groups": &u.ImpersonateGroups,
		"as-user-extra": &u.ImpersonateUserExtra, "extensions": ignoreField, "auth-provider": func(n *yaml.Node) error {
			u.Provider = &AuthProvider{}
			return d.decodeFields(n, fieldTargets{"name": &u.Provider.Name, "config": &u.Provider.Config})
		},
		"exec": func(n *yaml.Node) error {
			u.Exec = &Exec{}
			return d.decodeExec(n, u.Exec)
		},
	})
	for _, text := range []*string{&u.CertificateFile, &u.KeyFile, &u.TokenFile, &u.ImpersonateUser} {
		*text = strings.TrimSpace(*text)
	}
	return err
}

func (d decoder) decodeExec(n *yaml.Node, e *Exec) error {
	return d.decodeFields(n, fieldTargets{
		"apiVersion": &e.APIVersion, "command": &e.Command, "args": &e.Args, "installHint": &e.InstallHint,
		"provideClusterInfo": &e.ProvideClusterInfo,
		"interactiveMode":    &e.InteractiveMode,
		"env": func(n *yaml.Node) error {
			if n.Kind != yaml.SequenceNode {
				return errors.New("expected a list")
			}
			for _, item := range n.Content {
				var v EnvVar
				if err := d.decodeFields(yamltree.ResolveAlias(item), fieldTargets{"name": &v.Name,
					"value": &v.Value}); err != nil {
					return err
				}
				e.Env = append(e.Env, v)
			}
			return nil
		},
	})
}

// Marshal returns a kubeconfig that contains only this context.
func (c *Context) Marshal() ([]byte, error) {
	type named struct {
		Name    string   `yaml:"name"`
		Cluster *Cluster `yaml:"cluster,omitempty"`
		User    *User    `yaml:"user,omitempty"`
		Context any      `yaml:"context,omitempty"`
	}
	type context struct {
		Cluster   string `yaml:"cluster"`
		User      string `yaml:"user"`
		Namespace string `yaml:"namespace,omitempty"`
	}
	return yaml.Marshal(struct {
		APIVersion     string  `yaml:"apiVersion"`
		Kind           string  `yaml:"kind"`
		CurrentContext string  `yaml:"current-context"`
		Clusters       []named `yaml:"clusters"`
		Users          []named `yaml:"users"`
		Contexts       []named `yaml:"contexts"`
	}{
		"v1", "Config", c.Name, []named{{Name: c.ClusterName, Cluster: &c.Cluster}},
		[]named{{Name: c.UserName, User: &c.User}},
		[]named{{Name: c.Name, Context: context{c.ClusterName, c.UserName, c.Namespace}}},
	})
}
