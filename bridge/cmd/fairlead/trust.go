package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/fairlead/fairlead/proto/proof"
)

// transport knows the bridge by its CA.
func (o *options) transport() (http.RoundTripper, error) {
	if o.pin+o.caFile == "" {
		return http.DefaultTransport, nil
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	// a command makes few calls, and nobody would close what is left
	transport.DisableKeepAlives = true
	transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	if o.pin != "" {
		// All bridges of a CA are as good, and it gives certificates for servers to nobody else: the name by which one
		// was called does not matter.
		transport.TLSClientConfig.InsecureSkipVerify = true
		transport.TLSClientConfig.VerifyConnection = func(state tls.ConnectionState) error {
			return proof.VerifyPinned(state.PeerCertificates, o.pin, "", time.Now())
		}
		return transport, nil
	}
	content, err := os.ReadFile(o.caFile)
	if err != nil {
		return nil, usage("--ca-file: %v", err)
	}
	transport.TLSClientConfig.RootCAs = x509.NewCertPool()
	if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(content) {
		return nil, usage("--ca-file: %s contains no PEM certificate", o.caFile)
	}
	return transport, nil
}

// distrust words why a bridge's certificate was not taken; "": that was not it.
func (o *options) distrust(err error) string {
	var unknown x509.UnknownAuthorityError
	var name x509.HostnameError
	switch {
	case errors.Is(err, proof.ErrPin):
		return fmt.Sprintf("the certificate of the server at %s does not match the CA pin %s; "+
			`to see the correct pin, run "fairlead status" through kubectl port-forward`, o.bridge, o.pin)
	case errors.As(err, &unknown):
		return fmt.Sprintf("the certificate of the bridge at %s is signed by an unknown CA; specify --pin or --ca-file. "+
			`To see the CA pin, run "fairlead status" through kubectl port-forward`, o.bridge)
	case errors.As(err, &name):
		return fmt.Sprintf("the certificate of the bridge at %s is not valid for this host name (%v); "+
			"add the name to the bridge's agents.tls.names, or use --pin, which does not check the name", o.bridge, name)
	}
	return ""
}
