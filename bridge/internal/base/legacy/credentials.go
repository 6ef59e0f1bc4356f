package legacy

import (
	"strconv"
	"strings"
)

// CreatedTokenID returns the token in the detail of a token.create audit entry, or "" if the request failed. The detail
// has the form "id=ID ttl=…".
func CreatedTokenID(detail string) string {
	rest, isCreated := strings.CutPrefix(detail, "id=")
	if !isCreated {
		return ""
	}
	id, _, _ := strings.Cut(rest, " ")
	return id
}

// StoredRevision returns the revision in the detail of a dynamic account's audit entry, or 0 if the request was denied.
// The detail has the form "STATE → STATE revision=N[ place=…]".
func StoredRevision(detail string) uint64 {
	_, rest, _ := strings.Cut(detail, " revision=")
	number, _, _ := strings.Cut(rest, " ")
	revision, _ := strconv.ParseUint(number, 10, 64)
	return revision
}
