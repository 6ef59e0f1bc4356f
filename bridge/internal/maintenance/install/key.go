package install

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/identity"
)

const (
	keySecretName    = "fairlead-keys"
	keySecretDataKey = "key"

	// keySecretTypePrefix is the prefix of the Secret type for a generated encryption key. The rest of the type is
	// random. Because the type of a Secret is immutable, the API server rejects an attempt to replace an existing key
	// with a newly generated key. This protects keys that the command cannot detect, for example in offline mode or if
	// the command runs twice before the first apply.
	keySecretTypePrefix = "fairlead.io/encryption-key-"

	// existingKeyAnnotation is set on the agent-facing Service if the user passed --existing-key. Later runs read it
	// and also omit the key Secret from their output.
	existingKeyAnnotation = "fairlead.io/existing-key"
)

// encryptionKey describes whether and how the generated files include the Secret with the encryption key.
type encryptionKey struct {
	// alreadyExists is false if this run generated a new key.
	alreadyExists bool
	// needsExistingKeyAnnotation is true if the output must set existingKeyAnnotation on the agent-facing Service.
	needsExistingKeyAnnotation bool
	// secretType and data are the type and content of the Secret. Both are empty if the generated files omit the
	// Secret.
	secretType string
	data       map[string][]byte
}

func (p *plan) resolveKey(ctx context.Context) error {
	const setting = "Encryption key"
	var live corev1.Secret
	var found bool
	if p.cluster != nil {
		var err error
		found, err = p.cluster.get(ctx, p.namespace, "secrets", keySecretName, &live)
		switch {
		case p.UseExistingKey && hasReason(err, Denied):
		case err != nil:
			return err
		case found && len(live.Data[keySecretDataKey]) == 0:
			return fmt.Errorf("the Secret %s in namespace %q has no %q entry; restore the encryption key from your backup, "+
				"or delete the Secret if Fairlead was never installed", keySecretName, p.namespace, keySecretDataKey)
		case !found && p.previousBridge != nil:
			return errorf(NotFound, "a bridge is installed in namespace %q, but Secret %s does not exist; restore it from "+
				"your backup, because a new key could not decrypt the stored secrets", p.namespace, keySecretName)
		case !found && p.UseExistingKey:
			p.warn("Secret %s does not exist yet. Bridges cannot start until you create it.", keySecretName)
		}
	}
	switch {
	case p.cluster != nil:
	case p.UseExistingKey:
		p.warn("If this is an upgrade, repeat the flags of the first install. Offline, the command cannot keep the " +
			"installed agent address, load balancer, or database settings. If the database changes, first copy the " +
			"fairlead_* tables, which hold the CA.")
	case p.base.halyard != nil && p.base.halyard.hasPlugin():
		return invalidOptionf("--base %s already includes Fairlead, so it needs no new encryption key; run with access to the "+
			"cluster, or pass --existing-key and the flags of the first install", p.BasePath)
	}
	generatedEarlier := strings.HasPrefix(string(live.Type), keySecretTypePrefix)
	existing, source := p.UseExistingKey, "--existing-key"
	if !existing && generatedEarlier && p.previousBridge != nil {
		var err error
		if existing, err = p.wasInstalledWithExistingKey(ctx); err != nil {
			return err
		}
		source = "--existing-key of an earlier install"
	}
	p.encryptionKey.alreadyExists = true
	switch {
	case p.base.secretsAndConfigMaps[objectRef{secretKind, keySecretName}] != nil:
		p.recordSetting(setting, "Secret "+keySecretName+", unchanged", "--base")
	case existing:
		p.recordSetting(setting, "Secret "+keySecretName+", unchanged", source)
		p.encryptionKey.needsExistingKeyAnnotation = generatedEarlier || !found
		if _, applied := live.Annotations[corev1.LastAppliedConfigAnnotation]; applied || !found {
			p.protectKeyFromPrune()
		}
	case generatedEarlier:
		// An earlier run generated the Secret, so keep it in the output. Otherwise "kubectl apply --prune" would delete
		// it.
		p.encryptionKey.secretType, p.encryptionKey.data = string(live.Type), live.Data
		p.recordSetting(setting, "Secret "+keySecretName+", copied unchanged", "the cluster")
	case found:
		p.recordSetting(setting, "Secret "+keySecretName+", unchanged", "the cluster")
		if _, applied := live.Annotations[corev1.LastAppliedConfigAnnotation]; applied {
			p.protectKeyFromPrune()
		}
	default:
		p.encryptionKey = generateEncryptionKey()
		if p.cluster != nil {
			p.recordSetting(setting, "generated", "the cluster has no Secret "+keySecretName)
			break
		}
		p.recordDefault(setting, "generated for a first install", "--existing-key")
		p.warn(`If Fairlead is already installed, kubectl reports "type: field is immutable" for Secret %s and keeps `+
			"the existing key. In that case, run this command again with --existing-key.", keySecretName)
	}
	return nil
}

func (p *plan) wasInstalledWithExistingKey(ctx context.Context) (bool, error) {
	for _, name := range []string{sidecarServiceName, standaloneServiceName, armoryCoexistenceServiceName} {
		var live corev1.Service
		if _, err := p.cluster.get(ctx, p.namespace, "services", name, &live); err != nil {
			return false, err
		}
		if live.Annotations[existingKeyAnnotation] == "true" {
			return true, nil
		}
	}
	return false, nil
}

func (p *plan) protectKeyFromPrune() {
	p.prerequisites = append(p.prerequisites, Step{`If you use "kubectl apply --prune", exclude the existing key from it`,
		[]string{fmt.Sprintf("%s annotate secret %s %s-", p.kubectlCommand(true), keySecretName,
			corev1.LastAppliedConfigAnnotation)}})
}

func generateEncryptionKey() encryptionKey {
	key := make([]byte, identity.KeyBytes)
	_, _ = rand.Read(key) // rand.Read never returns an error.
	return encryptionKey{
		secretType: keySecretTypePrefix + strings.ToLower(rand.Text()[:12]),
		data:       map[string][]byte{keySecretDataKey: []byte(base64.StdEncoding.EncodeToString(key) + "\n")},
	}
}
