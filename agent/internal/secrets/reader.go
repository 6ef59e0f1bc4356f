package secrets

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// requestTimeout limits one read from a secret engine.
const requestTimeout = 20 * time.Second

// maxSecretBytes is the maximum size of a secret. etcd and Vault allow about one megabyte.
const maxSecretBytes = limits.SecretBytes

// ErrNotFound is returned when the secret store responds but has no such secret.
var ErrNotFound = errors.New("not found")

// Options configure the secret engines.
type Options struct {
	// Vault is nil if Vault is not configured.
	Vault *VaultConfig
	// LoadInClusterConfig returns the client configuration and the namespace of the agent's pod. If it is nil, the
	// Reader uses the pod's mounted service account.
	LoadInClusterConfig func() (*rest.Config, string, error)
	// Cloud provides access to the cloud providers.
	Cloud *cloud.Cloud
}

// Reader reads secrets. It is safe for concurrent use.
type Reader struct {
	vault               *vaultClient
	loadInClusterConfig func() (*rest.Config, string, error)
	cloud               *cloud.Cloud
}

// New validates opts and returns a reader. It makes no network requests.
func New(opts Options) (*Reader, error) {
	r := &Reader{loadInClusterConfig: opts.LoadInClusterConfig, cloud: opts.Cloud}
	if r.loadInClusterConfig == nil {
		r.loadInClusterConfig = inClusterConfig
	}
	if opts.Vault == nil {
		return r, nil
	}
	var err error
	r.vault, err = newVaultClient(*opts.Vault)
	return r, err
}

// Run renews login tokens until ctx is canceled.
func (r *Reader) Run(ctx context.Context) {
	if r.vault != nil {
		r.vault.runRenewLoop(ctx)
	}
}

// Read returns the current value of a secret. Errors include the reference and have a reason code.
func (r *Reader) Read(ctx context.Context, ref Reference) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	content, err := r.read(ctx, ref)
	switch {
	case err != nil:
		return nil, classifyError(err, reasoncode.SecretUnreadable).Wrap(fmt.Errorf("secret %s: %w", ref, err))
	case len(content) == 0:
		return nil, reasoncode.SecretUnreadable.Wrap(fmt.Errorf("secret %s is empty", ref))
	}
	return content, nil
}

// classifyError returns the reason code of a failed request, or fallback if the store itself is working.
func classifyError(err error, fallback reasoncode.Code) reasoncode.Code {
	if _, isTransport := errors.AsType[*url.Error](err); isTransport || errors.Is(err, context.DeadlineExceeded) {
		fallback = reasoncode.SecretStoreUnavailable
	}
	return cmp.Or(reasoncode.FromError(err), fallback)
}

func (r *Reader) read(ctx context.Context, ref Reference) ([]byte, error) {
	switch ref.Engine {
	case EngineVault:
		return r.readVault(ctx, ref)
	case EngineKubernetes:
		return r.readKubernetes(ctx, ref)
	case EngineS3:
		return r.keyExtractor(ref, lookupYAMLKey)(r.cloud.S3Object(ctx, ref.param("r"), ref.param("b"), ref.param("f")))
	case EngineGCS:
		return r.keyExtractor(ref, lookupYAMLKey)(r.cloud.GCSObject(ctx, ref.param("b"), ref.param("f")))
	case EngineSecretsManager:
		return r.keyExtractor(ref, lookupJSONKey)(r.cloud.AWSSecret(ctx, ref.param("r"), ref.param("s")))
	default:
		return nil, fmt.Errorf("unknown secret engine %q", ref.Engine)
	}
}

func (r *Reader) readVault(ctx context.Context, ref Reference) ([]byte, error) {
	if r.vault == nil {
		return nil, errors.New("no Vault server is configured; set secrets.vault.enabled, url and authMethod")
	}
	value, err := r.vault.read(ctx, ref.param("e"), ref.param("p"), ref.param("k"))
	if err != nil {
		return nil, err
	}
	// Parse has validated the parameter, so an error means that it is not set.
	if encoded, _ := strconv.ParseBool(ref.param("b")); encoded {
		decoded, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(value), ""))
		if err != nil {
			return nil, errors.New("the secret value is not valid base64, which b:true in the reference requires")
		}
		return decoded, nil
	}
	return []byte(value), nil
}

// keyExtractor returns a function that post-processes the result of a read. If ref has a key parameter (k), the
// function uses lookup to extract that key's value. Otherwise it returns the content unchanged.
func (r *Reader) keyExtractor(ref Reference, lookup func(content []byte, key string) ([]byte, error)) func([]byte,
	error) ([]byte, error) {
	return func(content []byte, err error) ([]byte, error) {
		if err != nil || ref.param("k") == "" {
			return content, err
		}
		return lookup(content, ref.param("k"))
	}
}

// lookupYAMLKey returns the value at a dotted path in a YAML document.
func lookupYAMLKey(content []byte, key string) ([]byte, error) {
	var node any
	err := safeyaml.Unmarshal(content, &node)
	if safeyaml.IsRejection(err) {
		return nil, fmt.Errorf("cannot look up a key in the secret: %w", err)
	}
	if err != nil {
		return nil, errors.New("cannot look up a key because the secret is not valid YAML") // Omit the YAML parser's error, which would quote the secret.
	}
	for _, name := range strings.Split(key, ".") {
		section, ok := node.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("key %s: %w", key, ErrNotFound)
		}
		if node, ok = section[name]; !ok {
			return nil, fmt.Errorf("key %s: %w", key, ErrNotFound)
		}
	}
	return valueBytes(node, key)
}

func lookupJSONKey(content []byte, key string) ([]byte, error) {
	var all map[string]any
	if err := json.Unmarshal(content, &all); err != nil {
		return nil, errors.New("cannot look up a key because the secret is not a JSON object")
	}
	value, ok := all[key]
	if !ok {
		return nil, fmt.Errorf("key %s: %w", key, ErrNotFound)
	}
	return valueBytes(value, key)
}

func valueBytes(value any, key string) ([]byte, error) {
	switch v := value.(type) {
	case string:
		return []byte(v), nil
	case nil:
		return nil, fmt.Errorf("key %s has no value", key)
	default:
		return json.Marshal(v)
	}
}
