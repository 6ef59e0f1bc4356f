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

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/kubeconfig"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Credentials are the credentials that Clouddriver resolved for a definition that refers to a file, a secret or the
// pod's service account.
type Credentials struct {
	// Context is the kubeconfig context that the definition selects. An empty value selects the current context.
	Context    string
	Kubeconfig []byte
	// Files holds the files that the kubeconfig references, by path.
	Files map[string][]byte
	// Problem explains why Clouddriver could not read the credentials.
	Problem string
}

// errCredentialsNotReported means that the plugin has not yet sent the credentials that a definition refers to.
var errCredentialsNotReported = reasoncode.CredentialsUnavailable.Wrap(
	errors.New("the plugin has not sent the kubeconfig to the bridge yet; if the plugin is older than the bridge, upgrade the plugin"))

// externalCredentialsKey returns the JSON key by which a definition refers to external credentials. It returns "" if
// the credentials are inline or missing.
func externalCredentialsKey(definition []byte) string {
	var d struct {
		KubeconfigFile, KubeconfigContents string
		ServiceAccount                     bool
	}
	switch err := json.Unmarshal(definition, &d); {
	case err != nil:
		return "" // dynamic.ParseStored reports the invalid JSON later.
	case d.ServiceAccount: // serviceAccount takes precedence over a kubeconfig, as in Clouddriver.
		return "serviceAccount"
	case d.KubeconfigFile != "":
		return "kubeconfigFile"
	case dynamic.IsSecretReference(d.KubeconfigContents):
		return "kubeconfigContents"
	}
	return ""
}

// selectedContext returns the part of the kubeconfig that the account needs.
func (c Credentials) selectedContext() (*kubeconfig.Context, error) {
	if c.Problem != "" {
		return nil, errors.New(c.Problem)
	}
	file, err := kubeconfig.Parse(c.Kubeconfig)
	if err != nil {
		return nil, err
	}
	return file.Context(c.Context)
}

// missingFiles returns the paths that the kubeconfig references and the plugin has not reported.
func (c Credentials) missingFiles() (paths []string) {
	context, err := c.selectedContext()
	if err != nil {
		return nil // importAccount reports the invalid kubeconfig later.
	}
	for _, r := range context.FileReferences() {
		if _, ok := c.Files[r.Path]; !ok {
			paths = append(paths, r.Path)
		}
	}
	return paths
}

// errKubeconfigUnreadable replaces an error message from Clouddriver that may contain a secret.
var errKubeconfigUnreadable = errors.New("the kubeconfig cannot be read by Clouddriver (details are hidden because they may contain a secret). " +
	"If you use an encrypted: or secret:// reference, set it in kubeconfigContents")

// maxProblemLength is the length above which an error message is assumed to quote a secret. A message that quotes only
// a path is shorter, and a base64-encoded kubeconfig is longer.
const maxProblemLength = 400

// mayQuoteSecret reports whether c.Problem may contain a secret. If a reference in kubeconfigFile resolves to text
// instead of a file, Clouddriver uses that text as the file name and quotes it in its error.
func (c Credentials) mayQuoteSecret(definition []byte) bool {
	var d struct{ KubeconfigFile string }
	if json.Unmarshal(definition, &d) != nil || d.KubeconfigFile == "" {
		return false
	}
	return len(c.Problem) > maxProblemLength || strings.ContainsAny(c.Problem, "{\n") ||
		dynamic.IsSecretReference(d.KubeconfigFile) && strings.HasPrefix(c.Problem, `File "`)
}

// inlineInto returns the definition with the credentials inlined in place of the reference.
func (c Credentials) inlineInto(definition []byte) ([]byte, error) {
	if c.mayQuoteSecret(definition) {
		return nil, errKubeconfigUnreadable
	}
	context, err := c.selectedContext()
	if err != nil {
		return nil, err
	}
	err = context.InlineFilesWith(func(path string) ([]byte, error) {
		if content, ok := c.Files[path]; ok {
			return content, nil
		}
		return nil, errCredentialsNotReported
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
		return nil, errors.New("the account definition is not a JSON object") // Do not wrap the JSON error, because it may quote a credential.
	}
	for _, key := range []string{"serviceAccount", "kubeconfigFile", "context"} {
		delete(raw, key)
	}
	if raw["kubeconfigContents"], err = json.Marshal(string(inlined)); err != nil {
		return nil, err
	}
	return json.Marshal(raw)
}

// digest returns a hash of all fields of the credentials.
func (c Credentials) digest() string {
	sum := sha256.New()
	_, _ = fmt.Fprintf(sum, "%q %q %q", c.Context, c.Problem, c.Kubeconfig)
	for _, path := range slices.Sorted(maps.Keys(c.Files)) {
		_, _ = fmt.Fprintf(sum, " %q %q", path, c.Files[path])
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// digestSeparator separates the two parts of an origin (see ListedAccount): the version of the definition and the
// digest of the credentials.
const digestSeparator = "+"

// isOriginUnchanged reports whether an account is unchanged since its import, by comparing two origins (see
// ListedAccount). imported was stored at the import, and current is from the latest listing.
//
// The credentials digests are compared only if current has a digest. The digest is missing if the plugin has not sent
// the credentials to this bridge. That happens after a restart, or if the bridge runs in another pod.
func isOriginUnchanged(imported, current string) bool {
	definition, _, hasDigest := strings.Cut(imported, digestSeparator)
	return imported == current || hasDigest && !strings.Contains(current, digestSeparator) &&
		definition == shortenOrigin(current)
}

// hasUnreportedCredentials reports whether the plugin has yet to send the credentials of a listed account that was
// imported with external credentials. In that case, the listing cannot show whether the credentials have changed.
func hasUnreportedCredentials(listing []ListedAccount, rows []store.DynamicAccount) bool {
	origins := map[string]string{}
	for _, row := range rows {
		if strings.Contains(row.ImportedFrom, digestSeparator) {
			origins[row.Name] = row.ImportedFrom
		}
	}
	return slices.ContainsFunc(listing, func(entry ListedAccount) bool {
		imported, ok := origins[entry.Name]
		return ok && imported != entry.Origin && isOriginUnchanged(imported, entry.Origin)
	})
}

// shortenOrigin truncates an origin so that it fits into the 80-character column together with a credentials digest.
func shortenOrigin(origin string) string {
	if ConfiguredSource.IsSourceOf(origin) {
		return origin[:min(len(origin), 43)] // Keeps 16 bytes of the hash.
	}
	return origin
}
