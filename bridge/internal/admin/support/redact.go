// Package support builds support bundles and redacts the secrets in them.
//
// Two kinds of text are redacted:
//   - Known secrets, which are the contents of the process's secret files. Their base64 and URL encodings are also
//     redacted.
//   - Any text that looks like a secret. Examples are tokens with known prefixes, JWTs, private keys, passwords in URLs
//     and DSNs, and the values of keys with sensitive names.
package support

import (
	"bytes"
	"encoding/base64"
	"net/url"
	"regexp"
	"slices"
)

const redactedPlaceholder = "«hidden»"

// minSecretLength is the minimum length of a known secret to search for. A shorter string would match ordinary text.
const minSecretLength = 6

// Redactor removes secrets from text.
type Redactor struct{ secrets [][]byte }

// NewRedactor returns a Redactor for the known secrets. Secrets shorter than minSecretLength are redacted only if they
// match a pattern.
func NewRedactor(secrets ...string) *Redactor {
	r := &Redactor{}
	for _, s := range secrets {
		s := string(bytes.TrimSpace([]byte(s)))
		if len(s) < minSecretLength {
			continue
		}
		forms := []string{s, base64.StdEncoding.EncodeToString([]byte(s)),
			base64.RawURLEncoding.EncodeToString([]byte(s)), url.QueryEscape(s), url.PathEscape(s)}
		for _, form := range forms {
			r.secrets = append(r.secrets, []byte(form))
		}
	}
	// Replace the longest secret first, because one secret may contain another.
	slices.SortFunc(r.secrets, func(a, b []byte) int { return len(b) - len(a) })
	return r
}

// secretPatterns match text that looks like a secret. Redact keeps the text of the capture groups and replaces the rest
// of each match.
var secretPatterns = []*regexp.Regexp{
	regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`),
	regexp.MustCompile(`\b(fl[tau]_)[A-Za-z0-9_-]{6,}`),
	regexp.MustCompile(`\beyJ[A-Za-z0-9_-]{5,}\.[A-Za-z0-9_-]{5,}\.[A-Za-z0-9_-]*`),
	regexp.MustCompile(`\b(hvs\.|hvb\.|s\.)[A-Za-z0-9]{20,}`),
	regexp.MustCompile(`\b(AKIA|ASIA)[A-Z0-9]{12,}`),
	regexp.MustCompile(`(?i)(bearer|basic)\s+[A-Za-z0-9._~+/=-]{6,}`),
	// These match user:password@tcp(…) and scheme://user:password@host. A password may contain @.
	regexp.MustCompile(`([A-Za-z0-9._-]+:)[^\s"'/]+(@(?:tcp|unix)\()`),
	regexp.MustCompile(`(://[^\s:/@"']*:)[^\s"'/]+(@)`),
	regexp.MustCompile(`(?i)((?:password|passwd|secret|secretkey|token|client-key-data|clientkeydata|private-?key|api-?key|access-?key)\\?"?\s*[:=]\s*\\?"?)[^\s"',;&}\\]{3,}`),
}

// Redact returns text with all secrets replaced.
func (r *Redactor) Redact(text []byte) []byte {
	for _, secret := range r.secrets {
		text = bytes.ReplaceAll(text, secret, []byte(redactedPlaceholder))
	}
	for _, p := range secretPatterns {
		text = p.ReplaceAllFunc(text, func(match []byte) []byte {
			groups := p.FindSubmatch(match)
			out := []byte(redactedPlaceholder)
			if len(groups) > 1 {
				out = append(bytes.Clone(groups[1]), out...)
			}
			if len(groups) > 2 {
				out = append(out, groups[2]...)
			}
			return out
		})
	}
	return text
}
