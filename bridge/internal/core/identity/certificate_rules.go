package identity

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/glob"
)

// CertificateRule grants accounts to the holders of matching client certificates. Every field that is set must match.
// Within a field, one matching entry is enough.
type CertificateRule struct {
	// Accounts are patterns of account names.
	Accounts []string
	// Subject and Issuer are unanchored regular expressions for the distinguished name in RFC 2253 form
	// ("UID=abc:123:ksvc,OU=Agents,O=Example"). The Armory Scale Agent calls them x509 filters.
	Subject, Issuer []string
	// DNS and URI are glob patterns for the certificate's subject alternative names, such as
	// "spiffe://prod.example/ns/*/sa/fairlead-agent".
	DNS, URI []string

	subjectFilters, issuerFilters []dnFilter
}

// Compile validates the rule and compiles its regular expressions.
func (r *CertificateRule) Compile() error {
	if err := glob.ValidateAccountPatterns(r.Accounts); err != nil {
		return err
	}
	if len(r.Subject)+len(r.Issuer)+len(r.DNS)+len(r.URI) == 0 {
		return errors.New("the rule does not specify which certificates to match; set at least one of subject, issuer, dns, uri")
	}
	var err error
	if r.subjectFilters, err = compileFilters("subject", r.Subject); err != nil {
		return err
	}
	if r.issuerFilters, err = compileFilters("issuer", r.Issuer); err != nil {
		return err
	}
	for _, p := range append(append([]string(nil), r.DNS...), r.URI...) {
		if p == "" || strings.Trim(p, "*") == "" {
			return fmt.Errorf("pattern %q is empty or matches everything; use a more specific pattern", p)
		}
	}
	return nil
}

func compileFilters(field string, texts []string) ([]dnFilter, error) {
	list := make([]dnFilter, 0, len(texts))
	for _, text := range texts {
		e, err := regexp.Compile(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %q is not a valid regular expression (RE2): %w", field, text, err)
		}
		if e.MatchString("") {
			return nil, fmt.Errorf("%s: %q matches everything; use a more specific expression", field, text)
		}
		list = append(list, newDNFilter(e))
	}
	return list, nil
}

// matches reports whether the rule applies to a certificate. The caller must have verified the chain.
func (r *CertificateRule) matches(c *x509.Certificate) bool {
	uris := make([]string, 0, len(c.URIs))
	for _, u := range c.URIs {
		uris = append(uris, u.String())
	}
	return matchesAnyFilter(r.subjectFilters, c.RawSubject) && matchesAnyFilter(r.issuerFilters, c.RawIssuer) &&
		matchesAnyPattern(r.DNS, c.DNSNames) && matchesAnyPattern(r.URI, uris)
}

func matchesAnyFilter(list []dnFilter, name []byte) bool {
	return len(list) == 0 || slices.ContainsFunc(list, func(f dnFilter) bool { return f.matches(name) })
}

func matchesAnyPattern(patterns, names []string) bool {
	return len(patterns) == 0 ||
		slices.ContainsFunc(names, func(name string) bool { return glob.MatchAny(patterns, name) })
}

// accountPatternsFor returns the account patterns of all rules that match a certificate.
func accountPatternsFor(rules []CertificateRule, c *x509.Certificate) (patterns []string) {
	for i := range rules {
		if rules[i].matches(c) {
			patterns = append(patterns, rules[i].Accounts...)
		}
	}
	return patterns
}

// dnAttributeNames maps OIDs to the attribute names in RFC 2253 §2.3. Java, and therefore the Armory Scale Agent, uses
// the same names.
var dnAttributeNames = map[string]string{
	"2.5.4.3": "CN", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.6": "C",
	"2.5.4.9":                    "STREET",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// FormatDN formats a DER-encoded distinguished name according to RFC 2253, last attribute first. Unlike package pkix,
// it supports UID and DC.
func FormatDN(raw []byte) string {
	return formatDNWith(raw, func(_, value string) string { return value })
}

// formatDNWith is like FormatDN, but passes the escaped value of each known attribute through transform.
func formatDNWith(raw []byte, transform func(attribute, value string) string) string {
	var sequence pkix.RDNSequence
	if rest, err := asn1.Unmarshal(raw, &sequence); err != nil || len(rest) > 0 {
		return "(unreadable name)"
	}
	parts := make([]string, 0, len(sequence))
	for i := len(sequence) - 1; i >= 0; i-- {
		var set []string
		for _, a := range sequence[i] {
			name, known := dnAttributeNames[a.Type.String()]
			value, isText := a.Value.(string)
			if !known || !isText {
				if !known {
					name = a.Type.String()
				}
				der, err := asn1.Marshal(a.Value)
				if err != nil {
					return "(unreadable name)"
				}
				set = append(set, name+"=#"+hex.EncodeToString(der))
				continue
			}
			set = append(set, name+"="+transform(name, escapeDNValue(value)))
		}
		parts = append(parts, strings.Join(set, "+"))
	}
	return strings.Join(parts, ",")
}

// escapeDNValue escapes a value according to RFC 2253 §2.4. It also hex-encodes control characters, which would corrupt
// logs.
func escapeDNValue(value string) string {
	var b strings.Builder
	for i, r := range value {
		switch {
		case strings.ContainsRune(`,+"\<>;`, r), r == '#' && i == 0, r == ' ' && (i == 0 || i == len(value)-1):
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < ' ' || r == 0x7f:
			fmt.Fprintf(&b, `\%02X`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
