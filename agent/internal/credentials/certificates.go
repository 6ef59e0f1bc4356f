package credentials

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/proto/certfile"
)

// checkTLS says which field holds no certificate or key, where client-go would speak of "PEM data".
func checkTLS(c *rest.Config) error {
	authority, err := given("certificate-authority", c.CAData, c.CAFile)
	if err != nil {
		return err
	}
	if len(authority) > 0 && !x509.NewCertPool().AppendCertsFromPEM(authority) {
		return errors.New(field("certificate-authority", c.CAFile) +
			": no PEM certificate found (expected -----BEGIN CERTIFICATE-----)")
	}
	certificate, err := given("client-certificate", c.CertData, c.CertFile)
	if err != nil || len(certificate) == 0 {
		return err
	}
	key, err := given("client-key", c.KeyData, c.KeyFile)
	if err != nil {
		return err
	}
	if _, failed := tls.X509KeyPair(certificate, key); failed != nil {
		if _, err := certfile.Parse(certificate, key, nil); err != nil {
			failed = err // it says more
		}
		return fmt.Errorf("%s and %s: %w", field("client-certificate", c.CertFile), field("client-key", c.KeyFile),
			failed)
	}
	return nil
}

// field is the key of a kubeconfig for a file, or for its content.
func field(name, file string) string {
	if file == "" {
		return name + "-data"
	}
	return name
}

func given(name string, data []byte, file string) ([]byte, error) {
	if len(data) > 0 || file == "" {
		return data, nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return content, nil
}

// Expired says which credential is over at that time, "" if none is or it cannot be told.
func (a *Access) Expired(now time.Time) string {
	token := a.Config.BearerToken
	if a.Config.BearerTokenFile != "" {
		if content, err := os.ReadFile(a.Config.BearerTokenFile); err == nil {
			token = string(bytes.TrimSpace(content))
		}
	}
	if until := tokenEnds(token); !until.IsZero() && until.Before(now) {
		return "the token expired at " + until.UTC().Format(time.RFC3339)
	}
	certificate, err := given("client-certificate", a.Config.CertData, a.Config.CertFile)
	if err != nil {
		return ""
	}
	if block, _ := pem.Decode(certificate); block != nil {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && c.NotAfter.Before(now) {
			return "the client certificate expired at " + c.NotAfter.UTC().Format(time.RFC3339)
		}
	}
	return ""
}

// tokenEnds reads when a JSON Web Token ends; the zero time: it does not say.
func tokenEnds(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	var claims struct {
		Ends float64 `json:"exp"`
	}
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Ends <= 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Ends), 0)
}
