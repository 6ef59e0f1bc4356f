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

// ServerTLS configures the certificate and client authentication of the agent's HTTP endpoint.
type ServerTLS struct {
	CertFile, KeyFile string
	// KeyPassword is the password of KeyFile, or a reference to a secret that holds the password. It is empty if the
	// key is not encrypted.
	KeyPassword Secret
	// CAFile holds the CAs that issue client certificates. It is used only if ClientAuth requires verification of
	// client certificates.
	CAFile     string
	ClientAuth tls.ClientAuthType
}

// sslDocument is the YAML form of server.ssl.
type sslDocument struct {
	Enabled         bool
	CertFile        string `yaml:"certFile"`
	KeyFile         string `yaml:"keyFile"`
	KeyPassword     string `yaml:"keyPassword"`
	KeyFilePassword string `yaml:"keyFilePassword"`
	CACertFile      string `yaml:"caCertFile"`
	ClientAuth      string `yaml:"clientAuth"`
}

// clientAuthTypes maps the values of server.ssl.clientAuth, including Spring's, to TLS policies.
var clientAuthTypes = map[string]tls.ClientAuthType{
	"": tls.NoClientCert, "none": tls.NoClientCert,
	"request": tls.RequestClientCert, "any": tls.RequireAnyClientCert,
	"want": tls.VerifyClientCertIfGiven, "optional": tls.VerifyClientCertIfGiven,
	"need": tls.RequireAndVerifyClientCert, "require": tls.RequireAndVerifyClientCert,
}

// buildServerTLS processes server.ssl. If TLS is disabled, it returns nil and ignores the other keys.
func (b *builder) buildServerTLS(d *sslDocument) *ServerTLS {
	if !d.Enabled {
		return nil
	}
	auth, ok := clientAuthTypes[strings.ToLower(strings.TrimSpace(d.ClientAuth))]
	if !ok {
		b.addErrorf("server.ssl.clientAuth: invalid value %q: must be none, request, any, want or need", d.ClientAuth)
	}
	if d.KeyPassword != "" && d.KeyFilePassword != "" && d.KeyPassword != d.KeyFilePassword {
		b.addErrorf("server.ssl.keyPassword and keyFilePassword are aliases; set only one of them")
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
		b.addErrorf("server.ssl.certFile is required; specify a PEM certificate file, or set server.ssl.enabled to false")
	}
	// As in the Armory Scale Agent, one file can hold the certificate and its key, and also serve as the client CA.
	out.KeyFile = cmp.Or(out.KeyFile, out.CertFile)
	out.CAFile = cmp.Or(out.CAFile, out.CertFile)
	return out
}

func (b *builder) validateSSLFile(key, value string) string {
	file := certfile.Path(value)
	if file == "" {
		return ""
	}
	if problem := certfile.PathProblem(file); problem != "" {
		b.addErrorf("server.ssl.%s: %s", key, problem)
		return ""
	}
	if _, err := os.Stat(file); err != nil {
		b.errs = append(b.errs, fmt.Errorf("server.ssl.%s: %w; mount the file at this path or correct the path", key, err))
	}
	return file
}
