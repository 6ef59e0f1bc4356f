package cats

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// MaximumIDLength is the size of the id columns (varchar(352)), in UTF-16 code units as Clouddriver counts them.
const MaximumIDLength = 352

// MaximumTypeLength is the size of the rel_type column. Links to types with longer names cannot be written.
const MaximumTypeLength = 64

// ErrTooLong means that an ID does not fit in Clouddriver's tables.
var ErrTooLong = errors.New("ID is too long")

// Key identifies a row within an account.
type Key struct {
	Type Type
	// Scope is an object's namespace, or a Spinnaker cluster's application. It is empty for cluster-scoped objects and
	// for applications.
	Scope, Name string
}

// String returns a human-readable form of the key, such as "pod prod/web-7d-x".
func (k Key) String() string {
	if k.Scope == "" {
		return string(k.Type) + " " + k.Name
	}
	return string(k.Type) + " " + k.Scope + "/" + k.Name
}

// ID returns the row's ID, as Clouddriver's Keys class builds it. Colons within a part become semicolons.
//
//	kubernetes.v2:infrastructure:pod:account:namespace:name
//	kubernetes.v2:logical:clusters:account:application:cluster
//	kubernetes.v2:logical:applications:name
func (k Key) ID(account string) (string, error) { return MySQL.ID(k, account) }

const (
	infrastructurePrefix = "kubernetes.v2:infrastructure:"
	logicalPrefix        = "kubernetes.v2:logical:"
)

func appendID(dst []byte, account string, k Key) []byte {
	if k.Type == Applications {
		dst = append(dst, logicalPrefix+"applications:"...)
		return appendIDPart(dst, k.Name)
	}
	if k.Type == Clusters {
		dst = append(dst, logicalPrefix+"clusters:"...)
	} else {
		dst = append(dst, infrastructurePrefix...)
		dst = append(appendIDPart(dst, string(k.Type)), ':')
	}
	dst = append(appendIDPart(dst, account), ':')
	dst = append(appendIDPart(dst, k.Scope), ':')
	return appendIDPart(dst, k.Name)
}

// IDPart returns text as it appears in an ID, where a colon would be a separator.
func IDPart(text string) string { return string(appendIDPart(nil, text)) }

func appendIDPart(dst []byte, part string) []byte {
	start := len(dst)
	dst = append(dst, part...)
	for i := start; i < len(dst); i++ {
		if dst[i] == ':' {
			dst[i] = ';'
		}
	}
	return dst
}

// ParseID is the inverse of Key.ID. The account is empty for an application. Semicolons are converted to colons,
// because an ID does not record which of the two the name contained.
func ParseID(id string) (account string, k Key, err error) {
	parts := strings.Split(id, ":")
	for i := range parts {
		parts[i] = strings.ReplaceAll(parts[i], ";", ":")
	}
	switch {
	case len(parts) == 4 && parts[0] == "kubernetes.v2" && parts[1] == "logical" && parts[2] == "applications":
		return "", Key{Type: Applications, Name: parts[3]}, nil
	case len(parts) == 6 && parts[0] == "kubernetes.v2" && parts[1] == "logical" && parts[2] == "clusters":
		return parts[3], Key{Type: Clusters, Scope: parts[4], Name: parts[5]}, nil
	case len(parts) == 6 && parts[0] == "kubernetes.v2" && parts[1] == "infrastructure" && parts[2] != "" &&
		!Type(parts[2]).isLogical():
		return parts[3], Key{Type: Type(parts[2]), Scope: parts[4], Name: parts[5]}, nil
	}
	return "", Key{}, fmt.Errorf("ID %q does not belong to Clouddriver's Kubernetes provider", id)
}

// Path returns "scope/name", which is the row's Entry.Key in snapshots.
//
// In the scope, "%" is escaped as %25 and "/" as %2F. A scope can contain a slash only if it is an application name.
//
// Semicolons become colons. A stored ID does not distinguish the two, and the bridge must derive the same path from the
// ID as the agent derives from the object.
func (k Key) Path() string { return strings.ReplaceAll(k.rawPath(), ";", ":") }

// rawPath is like Path, but keeps semicolons.
func (k Key) rawPath() string {
	scope := k.Scope
	if strings.ContainsAny(scope, "/%") {
		scope = strings.ReplaceAll(strings.ReplaceAll(scope, "%", "%25"), "/", "%2F")
	}
	return scope + "/" + k.Name
}

// PathKey is the inverse of Key.Path.
func PathKey(t Type, path string) (Key, error) {
	scope, name, ok := strings.Cut(path, "/")
	if !ok {
		return Key{}, fmt.Errorf("invalid path %q for type %s: expected SCOPE/NAME", path, t)
	}
	return Key{Type: t, Scope: unescapeScope(scope), Name: name}, nil
}

func unescapeScope(scope string) string {
	if strings.IndexByte(scope, '%') < 0 {
		return scope
	}
	return strings.ReplaceAll(strings.ReplaceAll(scope, "%2F", "/"), "%25", "%")
}

// utf16Length returns the length of s in UTF-16 code units, as Java counts it.
func utf16Length(s string) int {
	n := 0
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		i += size
		n++
		if r >= 0x10000 {
			n++
		}
	}
	return n
}
