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

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/proto/certfile"
)

// validateTLS validates the CA, client certificate and key in c. Its error names the invalid kubeconfig field, whereas
// client-go's error mentions only "PEM data".
func validateTLS(c *rest.Config) error {
	caPEM, err := readDataOrFile("certificate-authority", c.CAData, c.CAFile)
	if err != nil {
		return err
	}
	if len(caPEM) > 0 && !x509.NewCertPool().AppendCertsFromPEM(caPEM) {
		return errors.New(kubeconfigFieldName("certificate-authority", c.CAFile) +
			": no PEM certificate found (expected -----BEGIN CERTIFICATE-----)")
	}
	certificate, err := readDataOrFile("client-certificate", c.CertData, c.CertFile)
	if err != nil || len(certificate) == 0 {
		return err
	}
	key, err := readDataOrFile("client-key", c.KeyData, c.KeyFile)
	if err != nil {
		return err
	}
	if _, pairErr := tls.X509KeyPair(certificate, key); pairErr != nil {
		if _, err := certfile.Parse(certificate, key, nil); err != nil {
			// Prefer the error from certfile.Parse, which is more specific than the error from crypto/tls.
			pairErr = err
		}
		return fmt.Errorf("%s and %s: %w", kubeconfigFieldName("client-certificate", c.CertFile),
			kubeconfigFieldName("client-key",
				c.KeyFile),
			pairErr)
	}
	return nil
}

// kubeconfigFieldName returns name if the value comes from a file, and name with the suffix "-data" if the value is
// inline.
func kubeconfigFieldName(name, file string) string {
	if file == "" {
		return name + "-data"
	}
	return name
}

func readDataOrFile(name string, data []byte, file string) ([]byte, error) {
	if len(data) > 0 || file == "" {
		return data, nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return content, nil
}

// ExpiryProblem returns an error message if the token or the client certificate expired before now. It returns "" if
// neither has expired or the expiry is unknown.
func (a *ClusterAccess) ExpiryProblem(now time.Time) string {
	token := a.RESTConfig.BearerToken
	if a.RESTConfig.BearerTokenFile != "" {
		if content, err := os.ReadFile(a.RESTConfig.BearerTokenFile); err == nil {
			token = string(bytes.TrimSpace(content))
		}
	}
	if expiry := jwtExpiry(token); !expiry.IsZero() && expiry.Before(now) {
		return "the token expired at " + expiry.UTC().Format(time.RFC3339)
	}
	if expiry := clientCertificateValidity(a.RESTConfig).NotAfter; !expiry.IsZero() && expiry.Before(now) {
		return "the client certificate expired at " + expiry.UTC().Format(time.RFC3339)
	}
	return ""
}

// expiryWarningPeriod is how long before its expiry a long-lived certificate is reported.
const expiryWarningPeriod = 14 * 24 * time.Hour

// Validity is the validity period of a certificate.
type Validity struct{ NotBefore, NotAfter time.Time }

// CheckExpiry returns an error with a reason code if the certificate has expired or expires soon. Issuers usually renew
// when a third of the lifetime is left, so a short-lived certificate is reported only in its last quarter.
func (v Validity) CheckExpiry(now time.Time) error {
	if v.NotAfter.IsZero() || v.NotAfter.Sub(now) > min(expiryWarningPeriod, v.NotAfter.Sub(v.NotBefore)/4) {
		return nil
	}
	code, verb := reasoncode.Expiring, "expires"
	if now.After(v.NotAfter) {
		code, verb = reasoncode.Expired, "expired"
	}
	return code.Wrap(fmt.Errorf("the client certificate %s at %s", verb, v.NotAfter.UTC().Format(time.RFC3339)))
}

// clientCertificateValidity returns the zero value if c has no readable client certificate.
func clientCertificateValidity(c *rest.Config) Validity {
	content, _ := readDataOrFile("client-certificate", c.CertData, c.CertFile)
	for block, remaining := pem.Decode(content); block != nil; block, remaining = pem.Decode(remaining) {
		if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
			return Validity{NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter}
		}
	}
	return Validity{}
}

// jwtExpiry returns the expiry of a JSON Web Token, or the zero time if the token has none.
func jwtExpiry(token string) time.Time {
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
