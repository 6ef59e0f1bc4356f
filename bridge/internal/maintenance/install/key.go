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

func (k *encryptionKey) resolve(ctx context.Context, s *sources) error {
	const setting = "Encryption key"
	var live corev1.Secret
	var found bool
	if s.cluster != nil {
		var err error
		found, err = s.cluster.get(ctx, s.namespace, "secrets", keySecretName, &live)
		switch {
		case s.UseExistingKey && hasReason(err, Denied):
		case err != nil:
			return err
		case found && len(live.Data[keySecretDataKey]) == 0:
			return fmt.Errorf("the Secret %s in namespace %q has no %q entry; restore the encryption key from your backup, "+
				"or delete the Secret if Fairlead was never installed", keySecretName, s.namespace, keySecretDataKey)
		case !found && s.previousBridge != nil:
			return errorf(NotFound, "a bridge is installed in namespace %q, but Secret %s does not exist; restore it from "+
				"your backup, because a new key could not decrypt the stored secrets", s.namespace, keySecretName)
		case !found && s.UseExistingKey:
			s.warn("Secret %s does not exist yet. Bridges cannot start until you create it.", keySecretName)
		}
	}
	switch {
	case s.cluster != nil:
	case s.UseExistingKey:
		s.warn("If this is an upgrade, repeat the flags of the first install. Offline, the command cannot keep the " +
			"installed agent address, load balancer, or database settings. If the database changes, first copy the " +
			"fairlead_* tables, which hold the CA.")
	case s.base.halyard != nil && s.base.halyard.hasPlugin():
		return invalidOptionf("--base %s already includes Fairlead, so it needs no new encryption key; run with access to the "+
			"cluster, or pass --existing-key and the flags of the first install", s.BasePath)
	}
	generatedEarlier := strings.HasPrefix(string(live.Type), keySecretTypePrefix)
	existing, source := s.UseExistingKey, "--existing-key"
	if !existing && generatedEarlier && s.previousBridge != nil {
		var err error
		if existing, err = s.wasInstalledWithExistingKey(ctx); err != nil {
			return err
		}
		source = "--existing-key of an earlier install"
	}
	k.alreadyExists = true
	switch {
	case s.base.secretsAndConfigMaps[objectRef{kind: secretKind, name: keySecretName}] != nil:
		s.recordSetting(setting, "Secret "+keySecretName+", unchanged", "--base")
	case existing:
		s.recordSetting(setting, "Secret "+keySecretName+", unchanged", source)
		k.needsExistingKeyAnnotation = generatedEarlier || !found
		if _, applied := live.Annotations[corev1.LastAppliedConfigAnnotation]; applied || !found {
			s.protectKeyFromPrune()
		}
	case generatedEarlier:
		// An earlier run generated the Secret, so keep it in the output. Otherwise "kubectl apply --prune" would delete
		// it.
		k.secretType, k.data = string(live.Type), live.Data
		s.recordSetting(setting, "Secret "+keySecretName+", copied unchanged", "the cluster")
	case found:
		s.recordSetting(setting, "Secret "+keySecretName+", unchanged", "the cluster")
		if _, applied := live.Annotations[corev1.LastAppliedConfigAnnotation]; applied {
			s.protectKeyFromPrune()
		}
	default:
		*k = generateEncryptionKey()
		if s.cluster != nil {
			s.recordSetting(setting, "generated", "the cluster has no Secret "+keySecretName)
			break
		}
		s.recordDefault(setting, "generated for a first install", "--existing-key")
		s.warn(`If Fairlead is already installed, kubectl reports "type: field is immutable" for Secret %s and keeps `+
			"the existing key. In that case, run this command again with --existing-key.", keySecretName)
	}
	return nil
}

func (s *sources) wasInstalledWithExistingKey(ctx context.Context) (bool, error) {
	for _, name := range []string{sidecarServiceName, standaloneServiceName, armoryCoexistenceServiceName} {
		var live corev1.Service
		if _, err := s.cluster.get(ctx, s.namespace, "services", name, &live); err != nil {
			return false, err
		}
		if live.Annotations[existingKeyAnnotation] == "true" {
			return true, nil
		}
	}
	return false, nil
}

func (s *sources) protectKeyFromPrune() {
	s.addStep(`If you use "kubectl apply --prune", exclude the existing key from it`,
		fmt.Sprintf("%s annotate secret %s %s-", s.kubectlCommand(true), keySecretName,
			corev1.LastAppliedConfigAnnotation))
}

func generateEncryptionKey() encryptionKey {
	key := make([]byte, identity.KeyBytes)
	_, _ = rand.Read(key) // rand.Read never returns an error.
	return encryptionKey{
		secretType: keySecretTypePrefix + strings.ToLower(rand.Text()[:12]),
		data:       map[string][]byte{keySecretDataKey: []byte(base64.StdEncoding.EncodeToString(key) + "\n")},
	}
}
