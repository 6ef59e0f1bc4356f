package server

import (
	"crypto/tls"
	"fmt"

	"github.com/fairlead/fairlead/proto/certfile"
)

// TLS is how a port proves itself, and who may come. Files are read again when they change.
type TLS struct {
	Files certfile.Files
	// CAFile has the CAs of callers' certificates, as far as ClientAuth has these verified.
	CAFile     string
	ClientAuth tls.ClientAuthType
}

// config reads the files; it is nil for a nil TLS.
func (t *TLS) config() (*tls.Config, error) {
	if t == nil {
		return nil, nil
	}
	pair, err := certfile.Open(t.Files)
	if err != nil {
		return nil, fmt.Errorf("server.ssl: %w", err)
	}
	cfg := &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2", "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Get(), nil },
		ClientAuth:     t.ClientAuth,
	}
	if t.ClientAuth < tls.VerifyClientCertIfGiven {
		return cfg, nil
	}
	clientCAs, err := certfile.OpenPool(t.CAFile)
	if err != nil {
		return nil, fmt.Errorf("server.ssl.caCertFile: %w", err)
	}
	cfg.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		current := cfg.Clone()
		current.GetConfigForClient, current.ClientCAs = nil, clientCAs.Get()
		return current, nil
	}
	return cfg, nil
}
