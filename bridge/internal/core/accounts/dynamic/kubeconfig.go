package dynamic

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/fairlead/fairlead/internal/cloudexec"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/kubeconfig"
	"github.com/fairlead/fairlead/internal/limits"
)

// MaxKubeconfigBytes is the maximum size of a kubeconfig.
const MaxKubeconfigBytes = limits.KubeconfigBytes

// maxKubeconfigGrowthBytes leaves room for the formatting and the ordinary aliases of a small kubeconfig.
const maxKubeconfigGrowthBytes = 16 << 10

// MinifyKubeconfig validates a kubeconfig and reduces it to one context. It accepts every format that an agent accepts
// from a file. An empty context selects the current context.
//
// servers lists the allowed API server addresses, with * as a wildcard. If servers is empty, every HTTPS address is
// allowed.
//
// Errors quote only the names of fields, contexts, clusters and users, so that they reveal no credentials.
func MinifyKubeconfig(content []byte, context string, servers []string) ([]byte, error) {
	if len(content) > MaxKubeconfigBytes {
		return nil, fmt.Errorf("too large (%d bytes, maximum %d)", len(content), MaxKubeconfigBytes)
	}
	file, err := kubeconfig.Parse(content)
	if err != nil {
		return nil, err
	}
	selected, err := file.Context(context)
	if err != nil {
		return nil, err
	}
	if err := validateContext(selected, servers); err != nil {
		return nil, err
	}
	minified, err := selected.Marshal()
	if err != nil {
		return nil, err
	}
	// One request has up to a thousand kubeconfigs, and the bridge keeps all of them.
	if len(minified) > 2*len(content)+maxKubeconfigGrowthBytes {
		return nil, fmt.Errorf("the context expands from %d to %d bytes (maximum: twice the size plus %d KiB); "+
			"replace its YAML aliases with their values", len(content), len(minified), maxKubeconfigGrowthBytes>>10)
	}
	return minified, nil
}

// checkServer returns an error if an account's server setting contradicts its minified kubeconfig.
func checkServer(server string, minified []byte) error {
	if server == "" {
		return nil
	}
	file, err := kubeconfig.Parse(minified)
	if err != nil {
		return err
	}
	selected, err := file.Context("")
	if err != nil {
		return err
	}
	return kubeconfig.CheckServer(server, selected.Cluster.Server)
}

// validateContext rejects credentials that are not inline, and servers that are not allowed.
func validateContext(selected *kubeconfig.Context, servers []string) error {
	c, u := &selected.Cluster, &selected.User
	if files := selected.FileReferences(); len(files) > 0 {
		return fmt.Errorf("%s: the kubeconfig of a dynamic account cannot reference files; put the file's contents in %s",
			files[0].Field, files[0].InlineField)
	}
	switch {
	case c.ProxyURL != "":
		return errors.New("proxy-url: not supported for dynamic accounts; set HTTPS_PROXY on the agent instead")
	case u.Exec != nil:
		if _, err := cloudexec.CheckDynamicAccount(selected); err != nil {
			return err
		}
	case u.Token == "" && len(u.Certificate) == 0 && u.Username == "" && u.Provider == nil:
		return errors.New("token or client-certificate-data is required")
	}
	if u.Provider != nil {
		if err := u.Provider.Validate(); err != nil {
			return err
		}
		if err := validateServer(kubeconfig.OIDCIssuerURL, u.Provider.Config[kubeconfig.OIDCIssuerURL],
			servers); err != nil {
			return err
		}
	}
	return validateServer("server", c.Server, servers)
}

// validateServer rejects an address that agents must not connect to. field is the kubeconfig field for the error
// message.
func validateServer(field, server string, allowed []string) error {
	address, err := url.Parse(server)
	if err != nil || address.Host == "" || address.User != nil || address.Scheme != "https" &&
		address.Scheme != "http" {
		return fmt.Errorf("%s: invalid URL; use the format https://HOST:6443", field)
	}
	origin := strings.ToLower(address.Scheme + "://" + address.Host)
	for _, pattern := range allowed {
		if glob.Match(strings.ToLower(strings.TrimRight(pattern, "/")), origin) {
			return nil
		}
	}
	switch {
	case len(allowed) > 0:
		return fmt.Errorf("%s: %s is not allowed by accounts.dynamic.servers (%s)", field, origin,
			strings.Join(allowed, ", "))
	case address.Scheme != "https":
		return fmt.Errorf("%s: %s is not allowed because credentials would be sent in plaintext; use HTTPS, or allow the server in accounts.dynamic.servers", field, origin)
	}
	return nil
}
