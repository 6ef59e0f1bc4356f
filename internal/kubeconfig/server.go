package kubeconfig

import (
	"errors"
	"net/url"
	"strings"
)

// CheckServer returns an error if an account's server setting is set and differs from the address in its kubeconfig.
//
// A Clouddriver with streaming caching connects to the account's server instead of the kubeconfig's. Agents use only
// the kubeconfig, so an account with two different addresses could silently move to another cluster.
func CheckServer(accountServer, kubeconfigServer string) error {
	if accountServer == "" || normalizeServer(accountServer) == normalizeServer(kubeconfigServer) {
		return nil
	}
	// The error quotes neither address, because a URL can contain a password.
	return errors.New("server: differs from the server in the kubeconfig, and agents use only the kubeconfig; " +
		"make sure that the kubeconfig selects the account's cluster, and then remove the server setting")
}

// normalizeServer returns the same text for all spellings of an API server's address.
func normalizeServer(address string) string {
	address = strings.TrimRight(strings.TrimSpace(address), "/")
	if !strings.Contains(address, "://") {
		address = "https://" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	if u.Scheme == "https" {
		u.Host = strings.TrimSuffix(u.Host, ":443")
	}
	return u.Scheme + "://" + strings.ToLower(u.Host) + u.Path
}
