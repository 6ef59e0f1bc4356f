package config

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/proto/certfile"
)

// Identity is what the agent proves itself with, beside or in the place of its enrolment token, and what it shows to
// something that stands between it and its bridge.
type Identity struct {
	// CertificateFile or CertificateSecret is where an enrolled certificate outlives the process; both empty: it does
	// not.
	CertificateFile, CertificateSecret string
	// ServiceAccountTokenFile holds a projected token; "": none.
	ServiceAccountTokenFile string
	// ClientCertFile and ClientKeyFile are a given certificate; "": none.
	ClientCertFile, ClientKeyFile, ClientKeyPasswordFile string
	// ClientKeyPassword may be a secret reference.
	ClientKeyPassword Secret
	// ProxyToken is a fixed bearer token for what stands between; ProxyCommand prints one.
	ProxyToken   TokenSource
	ProxyCommand *Command
}

// Command prints a token.
type Command struct {
	Path    string
	Args    []string
	JSON    bool
	Refresh time.Duration
}

// authDocument mirrors clouddriver.auth.
type authDocument struct {
	Token                   string
	TokenFile               string `yaml:"tokenFile"`
	Plaintext               bool
	ServiceAccountTokenFile string `yaml:"serviceAccountTokenFile"`
	CertificateFile         string `yaml:"certificateFile"`
	CertificateSecret       string `yaml:"certificateSecret"`
	TokenCommand            struct {
		Command                string
		Args                   []string
		Format                 string
		RefreshIntervalSeconds int64 `yaml:"refreshIntervalSeconds"`
	} `yaml:"tokenCommand"`
}

// tlsDocument mirrors clouddriver.tls.
type tlsDocument struct {
	ServerName            string `yaml:"serverName"`
	CacertFile            string `yaml:"cacertFile"`
	Pin                   string
	Proxied               bool
	ClientCertFile        string `yaml:"clientCertFile"`
	ClientKeyFile         string `yaml:"clientKeyFile"`
	ClientKeyFilePassword string `yaml:"clientKeyFilePassword"`
	ClientKeyPassword     string `yaml:"clientKeyPassword"`
	ClientKeyPasswordFile string `yaml:"clientKeyPasswordFile"`
}

// tokenPrefix begins every enrolment token.
const tokenPrefix = "flt_"

// identity takes clouddriver.auth and the client's part of clouddriver.tls.
func (b *builder) buildIdentity(auth *authDocument, tls *tlsDocument) {
	out := &b.config.Clouddriver.Identity
	out.ServiceAccountTokenFile = certfile.Path(auth.ServiceAccountTokenFile)
	out.CertificateFile, out.CertificateSecret = certfile.Path(auth.CertificateFile), auth.CertificateSecret
	value, file := strings.TrimSpace(auth.Token), certfile.Path(auth.TokenFile)
	envToken := strings.TrimSpace(b.getenv("FAIRLEAD_TOKEN"))
	b.buildClientCert(tls, out)
	if envToken+file+out.ServiceAccountTokenFile+out.ClientCertFile == "" && !strings.HasPrefix(value, tokenPrefix) {
		file = b.mountedFile(tokenFileName)
	}
	hasOtherMethod := envToken != "" || file != "" || out.ServiceAccountTokenFile != "" || out.ClientCertFile != ""
	if value != "" && hasOtherMethod && !strings.HasPrefix(value, tokenPrefix) {
		// As in the Armory Scale Agent.
		out.ProxyToken, value = b.tokenSource("clouddriver.auth.token", value), ""
	}
	b.buildTokenCommand(auth, out)
	methods := 0
	for _, set := range []bool{value+file+envToken != "", out.ServiceAccountTokenFile != "",
		out.ClientCertFile != ""} {
		if set {
			methods++
		}
	}
	switch {
	case methods > 1:
		b.fail("clouddriver.auth and clouddriver.tls: set only one of an enrollment token, serviceAccountTokenFile and clientCertFile")
	case methods == 0:
		b.missingIdentity = fmt.Errorf("clouddriver.auth.tokenFile is not set, so the agent cannot authenticate. Run `%s`, "+
			"then mount the token and the CA pin from a Secret at %s/%s and %[2]s/%[4]s, or set FAIRLEAD_TOKEN and FAIRLEAD_PIN", b.joinCommand(), identityDir, tokenFileName, pinFileName)
	case value+file+envToken != "":
		b.buildToken(value, file, envToken)
	case out.ServiceAccountTokenFile != "":
		b.config.Clouddriver.ServiceAccountToken = FileToken(out.ServiceAccountTokenFile)
		if tls.Proxied {
			b.fail("clouddriver.auth.serviceAccountTokenFile cannot be used with clouddriver.tls.proxied, " +
				"because the proxy that terminates TLS could reuse the token and the bridge would not be verified; " +
				"use an enrollment token or a client certificate")
		}
		if _, err := os.Stat(out.ServiceAccountTokenFile); err != nil {
			b.fail("clouddriver.auth.serviceAccountTokenFile: %w; "+
				"mount a projected serviceAccountToken volume at this path, with the audience from agents.serviceAccounts in the bridge configuration", err)
		}
	}
	switch {
	case out.CertificateFile != "" && out.CertificateSecret != "":
		b.fail("clouddriver.auth.certificateFile and certificateSecret are mutually exclusive")
	case out.CertificateFile+out.CertificateSecret != "" &&
		(out.ServiceAccountTokenFile != "" || out.ClientCertFile != ""):
		b.fail("clouddriver.auth.certificateFile and certificateSecret store the certificate issued for an enrollment token, " +
			"but no token is configured; remove these settings")
	}
}

// overrule has a token of the environment take the place of the file's client certificate. It comes before anything
// that follows from there being a certificate: without TLS a certificate may be proven, and a token must not travel.
func (b *builder) applyTokenOverride(tls *tlsDocument) {
	if strings.TrimSpace(b.getenv("FAIRLEAD_TOKEN")) == "" || tls.ClientCertFile == "" {
		return
	}
	b.warn("clouddriver.tls.clientCertFile", "ignored because the environment variable FAIRLEAD_TOKEN takes precedence")
	tls.ClientCertFile, tls.ClientKeyFile, tls.ClientKeyPasswordFile = "", "", ""
	tls.ClientKeyFilePassword, tls.ClientKeyPassword = "", ""
}

// wantsPlaintext tells whether clouddriver.insecure: true is meant here as it was in the Armory Scale Agent, where it
// stands in every file: somebody has said that a token may travel so, or a certificate is proven inside the stream.
func wantsPlaintext(explicit bool, tls *tlsDocument) bool {
	inStreamProof := tls.ClientCertFile != "" && strings.TrimSpace(tls.Pin) != ""
	return explicit || inStreamProof && tls.CacertFile == "" && !tls.Proxied
}

// known words by what the agent knows its bridge.
func (t TLS) describeTrust() string {
	switch {
	case t.Pin != "":
		return "clouddriver.tls.pin"
	case t.CACertFile != "":
		return "clouddriver.tls.cacertFile"
	default:
		return "public CAs only (set clouddriver.tls.pin to trust the bridge CA)"
	}
}

// token takes the enrolment token from the one place that has it.
func (b *builder) buildToken(value, file, envToken string) {
	out := &b.config.Clouddriver.Token
	switch {
	case value != "" && file != "":
		b.fail("clouddriver.auth.token and tokenFile %q are mutually exclusive", file)
	case envToken != "":
		*out = b.tokenSource("FAIRLEAD_TOKEN", envToken)
		if value != "" || file != "" {
			b.warn("clouddriver.auth", "ignored because the environment variable FAIRLEAD_TOKEN takes precedence")
		}
	case value != "":
		*out = b.tokenSource("clouddriver.auth.token", value)
	case secrets.IsReference(file):
		*out = b.tokenSource("clouddriver.auth.tokenFile", file)
	default:
		*out = FileToken(file)
	}
	if _, isReference := out.Reference(); isReference {
		return
	}
	if _, err := out.Token(); err != nil {
		b.errs = append(b.errs, err)
	}
}

// tokenSource is a token that stands there, or the secret that it names.
func (b *builder) tokenSource(key, value string) TokenSource {
	if !secrets.IsReference(value) {
		return StaticToken(value)
	}
	b.validateReference(key, value)
	return TokenSource{reference: value}
}

// reference checks a value that names a secret.
func (b *builder) validateReference(key, value string) {
	switch ref, err := secrets.Parse(value); {
	case err != nil:
		b.fail("%s: %w", key, err)
	case ref.Engine == secrets.EngineVault && b.config.Secrets.Vault == nil:
		b.fail("%s: %s refers to Vault, but Vault is not configured; set secrets.vault.enabled, url and authMethod", key, ref)
	}
}

// joinCommand is what an operator types for the accounts of this configuration: one account's agent is installed anew
// in the same breath.
func (b *builder) joinCommand() string {
	switch names := b.accountNames; len(names) {
	case 0:
		return "fairlead token create --accounts NAME"
	case 1:
		return "fairlead agent join --account " + names[0]
	default:
		return "fairlead token create --accounts " + strings.Join(names, ",")
	}
}

// given takes a client certificate that somebody else renews.
func (b *builder) buildClientCert(tls *tlsDocument, out *Identity) {
	out.ClientCertFile, out.ClientKeyFile, out.ClientKeyPasswordFile = certfile.Path(tls.ClientCertFile),
		certfile.Path(tls.ClientKeyFile), certfile.Path(tls.ClientKeyPasswordFile)
	// The Armory Scale Agent's documentation has both names.
	out.ClientKeyPassword = Secret(tls.ClientKeyFilePassword + tls.ClientKeyPassword)
	if out.ClientKeyFile == "" {
		out.ClientKeyFile = out.ClientCertFile // a PEM file may hold both
	}
	if password := out.ClientKeyPassword.Reveal(); secrets.IsReference(password) {
		b.validateReference("clouddriver.tls.clientKeyFilePassword", password)
	}
	switch {
	case tls.ClientKeyFilePassword != "" && tls.ClientKeyPassword != "", out.ClientKeyPassword != "" &&
		out.ClientKeyPasswordFile != "":
		b.fail("clouddriver.tls.clientKeyFilePassword, clientKeyPassword and clientKeyPasswordFile are mutually exclusive")
	case out.ClientCertFile == "" && out.ClientKeyFile != "":
		b.fail("clouddriver.tls.clientKeyFile requires a certificate in clouddriver.tls.clientCertFile")
	case b.config.Clouddriver.Insecure && out.ClientCertFile != "" && b.config.Clouddriver.TLS.Pin == "":
		b.fail("clouddriver.tls.clientCertFile requires clouddriver.tls.pin when TLS is disabled, " +
			"because authentication then happens inside the gRPC stream")
	}
}

// command takes clouddriver.auth.tokenCommand.
func (b *builder) buildTokenCommand(auth *authDocument, out *Identity) {
	in := &auth.TokenCommand
	if in.Command == "" {
		if len(in.Args) > 0 || in.Format != "" {
			b.fail("clouddriver.auth.tokenCommand.command is required; set it to the program that prints the token")
		}
		return
	}
	switch {
	case in.Format != "" && in.Format != "raw" && in.Format != "json":
		b.fail("clouddriver.auth.tokenCommand.format: invalid value %q: must be raw or json", in.Format)
	case in.RefreshIntervalSeconds < 0:
		b.fail("clouddriver.auth.tokenCommand.refreshIntervalSeconds: invalid value %d: must not be negative (0 reruns the command after a rejected connection)", in.RefreshIntervalSeconds)
	case out.ProxyToken != TokenSource{}:
		b.fail("clouddriver.auth.token and tokenCommand both provide a token for a proxy between the agent and the bridge; set only one of them")
	}
	out.ProxyCommand = &Command{
		Path:    in.Command,
		Args:    in.Args,
		JSON:    in.Format == "json",
		Refresh: time.Duration(in.RefreshIntervalSeconds) * time.Second,
	}
}
