package scan

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/kubeconfig"
)

// Credentials are what Clouddriver itself makes of credentials to which an account's definition only refers: a file, a
// secret, the service account of its pod.
type Credentials struct {
	// Context is the one that the definition names; "": the current one.
	Context    string
	Kubeconfig []byte
	// Files that the kubeconfig names, by the paths that it has for them.
	Files map[string][]byte
	// Problem says why they cannot be read.
	Problem string
}

// errUntold says that the plugin has not told yet what a definition refers to.
var errNotReported = errors.New("the plugin has not sent the kubeconfig to the bridge yet; if the plugin is older than the bridge, upgrade the plugin")

// reference names the key by which a definition refers to its credentials; "": it has them itself, or none.
func credentialsRefKey(definition []byte) string {
	var d struct {
		KubeconfigFile, KubeconfigContents string
		ServiceAccount                     bool
	}
	switch err := json.Unmarshal(definition, &d); {
	case err != nil:
		return "" // what is wrong with it, dynamic.ParseStored says
	case d.ServiceAccount: // it wins over the others, as in Clouddriver
		return "serviceAccount"
	case d.KubeconfigFile != "":
		return "kubeconfigFile"
	case dynamic.IsReference(d.KubeconfigContents):
		return "kubeconfigContents"
	}
	return ""
}

// context is the part of the kubeconfig that the account needs.
func (c Credentials) selectedContext() (*kubeconfig.Context, error) {
	if c.Problem != "" {
		return nil, errors.New(c.Problem)
	}
	file, err := kubeconfig.Read(c.Kubeconfig)
	if err != nil {
		return nil, err
	}
	return file.Context(c.Context)
}

// missing are files that the kubeconfig names and that were not told.
func (c Credentials) missingFiles() (paths []string) {
	context, err := c.selectedContext()
	if err != nil {
		return nil // whoever takes the account says so
	}
	for _, r := range context.References() {
		if _, ok := c.Files[r.Path]; !ok {
			paths = append(paths, r.Path)
		}
	}
	return paths
}

// errQuoted stands for a problem that may quote a secret.
var errRedacted = errors.New("the kubeconfig cannot be read by Clouddriver (details are hidden because they may contain a secret). " +
	"If you use an encrypted: or secret:// reference, set it in kubeconfigContents")

// longestProblem is more than a reason with a path takes, and less than a kubeconfig in base64.
const maxProblemLength = 400

// quotesSecret tells whether the problem may hold a secret. Where a reference in kubeconfigFile gives a text and no
// file, Clouddriver takes that text for the file's name, and quotes it when it finds none.
func (c Credentials) mayQuoteSecret(definition []byte) bool {
	var d struct{ KubeconfigFile string }
	if json.Unmarshal(definition, &d) != nil || d.KubeconfigFile == "" {
		return false
	}
	return len(c.Problem) > maxProblemLength || strings.ContainsAny(c.Problem, "{\n") ||
		dynamic.IsReference(d.KubeconfigFile) && strings.HasPrefix(c.Problem, `File "`)
}

// into puts the credentials into a definition, in place of what refers to them.
func (c Credentials) inlineInto(definition []byte) ([]byte, error) {
	if c.mayQuoteSecret(definition) {
		return nil, errRedacted
	}
	context, err := c.selectedContext()
	if err != nil {
		return nil, err
	}
	err = context.InlineFrom(func(path string) ([]byte, error) {
		if content, ok := c.Files[path]; ok {
			return content, nil
		}
		return nil, errNotReported
	})
	if err != nil {
		return nil, err
	}
	inlined, err := context.Marshal()
	if err != nil {
		return nil, err
	}
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(definition, &raw); err != nil {
		return nil, errors.New("the account definition is not a JSON object") // the error may quote a credential
	}
	for _, key := range []string{"serviceAccount", "kubeconfigFile", "context"} {
		delete(raw, key)
	}
	if raw["kubeconfigContents"], err = json.Marshal(string(inlined)); err != nil {
		return nil, err
	}
	return json.Marshal(raw)
}

// digest changes with everything that the credentials are made of.
func (c Credentials) digest() string {
	sum := sha256.New()
	_, _ = fmt.Fprintf(sum, "%q %q %q", c.Context, c.Problem, c.Kubeconfig)
	for _, path := range slices.Sorted(maps.Keys(c.Files)) {
		_, _ = fmt.Fprintf(sum, " %q %q", path, c.Files[path])
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// readBy stands in an origin before the digest of credentials that Clouddriver has read.
const digestSeparator = "+"

// unchanged tells whether an account is as it was when it was taken, by its origins then and now. Its credentials count
// where the plugin has told them: after a start, and at bridges of other pods, it may not have done so yet.
func isOriginUnchanged(imported, current string) bool {
	definition, _, hasDigest := strings.Cut(imported, digestSeparator)
	return imported == current || hasDigest && !strings.Contains(current, digestSeparator) &&
		definition == shortenOrigin(current)
}

// untold tells whether a listing lacks the credentials of an account that was taken with some that Clouddriver had
// read: whether they have changed cannot be seen from it.
func hasUnreportedCredentials(listing []ListedAccount, rows []store.DynamicAccount) bool {
	origins := map[string]string{}
	for _, row := range rows {
		if strings.Contains(row.Origin, digestSeparator) {
			origins[row.Name] = row.Origin
		}
	}
	return slices.ContainsFunc(listing, func(entry ListedAccount) bool {
		imported, ok := origins[entry.Name]
		return ok && imported != entry.Origin && isOriginUnchanged(imported, entry.Origin)
	})
}

// short is a definition's origin with room for what Clouddriver read beside it: the column has 80 characters.
func shortenOrigin(origin string) string {
	if Configured.IsSourceOf(origin) {
		return origin[:min(len(origin), 43)] // 16 of the digest's bytes
	}
	return origin
}
