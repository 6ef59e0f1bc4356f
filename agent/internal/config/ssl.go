package config

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"strings"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/proto/certfile"
)

// ServerTLS is how the agent's HTTP endpoint proves itself, and who may come.
type ServerTLS struct {
	CertFile, KeyFile string
	// KeyPassword may be a secret reference; "": the key has none.
	KeyPassword Secret
	// CAFile has the CAs of callers' certificates, as far as ClientAuth wants any.
	CAFile     string
	ClientAuth tls.ClientAuthType
}

// sslDocument mirrors server.ssl.
type sslDocument struct {
	Enabled         bool
	CertFile        string `yaml:"certFile"`
	KeyFile         string `yaml:"keyFile"`
	KeyPassword     string `yaml:"keyPassword"`
	KeyFilePassword string `yaml:"keyFilePassword"`
	CACertFile      string `yaml:"caCertFile"`
	ClientAuth      string `yaml:"clientAuth"`
}

// clientAuths are the values of server.ssl.clientAuth, Spring's among them.
var clientAuthTypes = map[string]tls.ClientAuthType{
	"": tls.NoClientCert, "none": tls.NoClientCert,
	"request": tls.RequestClientCert, "any": tls.RequireAnyClientCert,
	"want": tls.VerifyClientCertIfGiven, "optional": tls.VerifyClientCertIfGiven,
	"need": tls.RequireAndVerifyClientCert, "require": tls.RequireAndVerifyClientCert,
}

// ssl returns nil where the endpoint speaks plain HTTP; the other keys count for nothing then.
func (b *builder) buildServerTLS(d *sslDocument) *ServerTLS {
	if !d.Enabled {
		return nil
	}
	auth, ok := clientAuthTypes[strings.ToLower(strings.TrimSpace(d.ClientAuth))]
	if !ok {
		b.fail("server.ssl.clientAuth: invalid value %q: must be none, request, any, want or need", d.ClientAuth)
	}
	if d.KeyPassword != "" && d.KeyFilePassword != "" && d.KeyPassword != d.KeyFilePassword {
		b.fail("server.ssl.keyPassword and keyFilePassword are aliases; set only one of them")
	}
	out := &ServerTLS{
		CertFile:    b.validateSSLFile("certFile", d.CertFile),
		KeyFile:     b.validateSSLFile("keyFile", d.KeyFile),
		KeyPassword: Secret(cmp.Or(d.KeyFilePassword, d.KeyPassword)),
		CAFile:      b.validateSSLFile("caCertFile", d.CACertFile),
		ClientAuth:  auth,
	}
	if password := out.KeyPassword.Reveal(); secrets.IsReference(password) {
		b.validateReference("server.ssl.keyFilePassword", password)
	}
	if d.CertFile == "" {
		b.fail("server.ssl.certFile is required; specify a PEM certificate file, or set server.ssl.enabled to false")
	}
	// As in the Armory Scale Agent: one file may hold the certificate and its key, and is the callers' CA, too.
	if out.KeyFile == "" {
		out.KeyFile = out.CertFile
	}
	if out.CAFile == "" {
		out.CAFile = out.CertFile
	}
	return out
}

func (b *builder) validateSSLFile(key, value string) string {
	file := certfile.Path(value)
	if file == "" {
		return ""
	}
	if problem := certfile.Misplaced(file); problem != "" {
		b.fail("server.ssl.%s: %s", key, problem)
		return ""
	}
	if _, err := os.Stat(file); err != nil {
		b.errs = append(b.errs, fmt.Errorf("server.ssl.%s: %w; mount the file at this path or correct the path", key, err))
	}
	return file
}
