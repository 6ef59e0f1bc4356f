package identity

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"

	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	// maxDisplayNameLength is the size of the database columns that record a user, in characters.
	maxDisplayNameLength = 255
	// maxUnverifiedNameLength limits a name that the user can choose, in characters.
	maxUnverifiedNameLength = 64
)

// recordedSubject returns the ID under which a user's actions are recorded. Microsoft Entra ID has a different subject
// for each client, so its object ID is used. Its issuers, in every cloud, have the tenant's GUID in their path. Rules,
// sessions and impersonation use the real subject, so that no permission depends on this choice.
func recordedSubject(claims tokenClaims) string {
	const guidLength = 36
	if tenant := claims.text("tid"); len(tenant) == guidLength && strings.Contains(claims.text("iss"), "/"+tenant+"/") {
		return cmp.Or(claims.text("oid"), claims.text("sub"))
	}
	return claims.text("sub")
}

// formatDisplayName returns the name under which a user's actions are recorded. It has one of these forms:
//
//	subject SUBJECT
//	subject SUBJECT (ada@example.com)
//	subject SUBJECT (unverified "Ada Lovelace")
//
// If issuer is not empty, "of ISSUER" follows the subject. The subject comes first, so that no name can displace it.
// No part can contain the delimiters of another, so one user's record cannot pass for another's. The history's filter
// by user relies on these forms.
func formatDisplayName(subject, issuer string, claims tokenClaims) string {
	if subject == "" || strings.ContainsFunc(subject, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' }) {
		subject = strconv.QuoteToASCII(subject)
	}
	text := "subject " + subject
	if issuer != "" {
		text += " of " + issuer
	}
	email := claims.text("email")
	name := cmp.Or(email, claims.text("preferred_username"), claims.text("upn"), claims.text("name"))
	switch {
	case claims.hasVerifiedEmail() && isPlainAddress(email):
		text += " (" + email + ")"
	case name != "":
		text += ` (unverified "` + truncate.Text(strings.Map(sanitizeNameRune, name), maxUnverifiedNameLength) + `")`
	}
	return truncate.Text(text, maxDisplayNameLength)
}

// isPlainAddress reports whether an email address can be shown without quotes. Letters outside ASCII can look like
// those of another address.
func isPlainAddress(email string) bool {
	return strings.Contains(email, "@") && !strings.ContainsFunc(email, func(r rune) bool {
		return r <= ' ' || r > '~' || sanitizeNameRune(r) != r
	})
}

// sanitizeNameRune replaces the characters that names do not need. Names appear in terminals, and in errors that Deck
// renders as Markdown and in which Orca evaluates expressions.
func sanitizeNameRune(r rune) rune {
	if unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) || strings.ContainsRune(" .,'@_+-", r) {
		return r
	}
	return '?'
}
