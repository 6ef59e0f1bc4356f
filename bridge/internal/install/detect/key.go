package detect

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

const (
	KeySecretName    = "fairlead-keys"
	KeySecretDataKey = "key"

	// keySecretTypePrefix is the prefix of the Secret type for a generated encryption key. The rest of the type is
	// random. Because the type of a Secret is immutable, the API server rejects an attempt to replace an existing key
	// with a newly generated key. This protects keys that the command cannot detect, for example in offline mode or if
	// the command runs twice before the first apply.
	keySecretTypePrefix = "fairlead.io/encryption-key-"

	// ExistingKeyAnnotation is set on the agent-facing Service if the user passed --existing-key. Later runs read it
	// and also omit the key Secret from their output.
	ExistingKeyAnnotation = "fairlead.io/existing-key"
)

// EncryptionKey describes whether and how the generated files include the Secret with the encryption key.
type EncryptionKey struct {
	// AlreadyExists is false if this run generated a new key.
	AlreadyExists bool
	// NeedsExistingKeyAnnotation is true if the output must set ExistingKeyAnnotation on the agent-facing Service.
	NeedsExistingKeyAnnotation bool
	// SecretType and Data are the type and content of the Secret. Both are empty if the generated files omit the
	// Secret.
	SecretType string
	Data       map[string][]byte
}

func (k *EncryptionKey) resolve(ctx context.Context, s *sources) error {
	const setting = "Encryption key"
	var live corev1.Secret
	var found bool
	if s.cluster != nil {
		var err error
		found, err = s.cluster.get(ctx, s.Namespace, "secrets", KeySecretName, &live)
		switch {
		case s.UseExistingKey && report.HasReason(err, report.Denied):
		case err != nil:
			return err
		case found && len(live.Data[KeySecretDataKey]) == 0:
			return fmt.Errorf("the Secret %s in namespace %q has no %q entry; restore the encryption key from your backup, "+
				"or delete the Secret if Fairlead was never installed", KeySecretName, s.Namespace, KeySecretDataKey)
		case !found && s.PreviousBridge != nil && s.PreviousBridge.isDeployed:
			return report.Errorf(report.NotFound, "a bridge is installed in namespace %q, but Secret %s does not exist; restore it from "+
				"your backup, because a new key could not decrypt the stored secrets", s.Namespace, KeySecretName)
		case !found && s.UseExistingKey:
			s.RequireReview("Secret %s does not exist yet. Bridges cannot start until you create it.", KeySecretName)
		}
	}
	switch {
	case s.cluster != nil, s.Recorded != nil:
	case s.UseExistingKey:
		s.Warn("If this is an upgrade, repeat the flags of the first install. Offline, the command cannot keep the " +
			"installed agent address, load balancer, or database settings. If the database changes, first copy the " +
			"fairlead_* tables, which hold the CA.")
	case s.Base.Halyard != nil && s.Base.Halyard.HasPlugin():
		return report.InvalidOptionf("--base %s already includes Fairlead, so it needs no new encryption key; run with access to the "+
			"cluster, or pass --existing-key and the flags of the first install", s.BasePath)
	}
	generatedEarlier := strings.HasPrefix(string(live.Type), keySecretTypePrefix)
	existing, source := s.UseExistingKey, "--existing-key"
	if !existing && generatedEarlier && s.PreviousBridge != nil {
		var err error
		if existing, err = s.wasInstalledWithExistingKey(ctx); err != nil {
			return err
		}
		source = "--existing-key of an earlier install"
	}
	k.AlreadyExists = true
	switch {
	case s.isKeyInBase():
		s.RecordSetting(setting, "Secret "+KeySecretName+", unchanged", "--base")
	case existing:
		s.RecordSetting(setting, "Secret "+KeySecretName+", unchanged", source)
		k.NeedsExistingKeyAnnotation = generatedEarlier || !found
		if s.cluster == nil && s.Recorded != nil && s.Recorded.EncryptionKey.SecretType == "" {
			k.NeedsExistingKeyAnnotation = s.Recorded.EncryptionKey.AnnotatesService
		} else if _, applied := live.Annotations[corev1.LastAppliedConfigAnnotation]; applied || !found {
			s.protectKeyFromPrune()
		}
	case generatedEarlier:
		// An earlier run generated the Secret, so keep it in the output. Otherwise "kubectl apply --prune" would delete
		// it.
		k.SecretType, k.Data = string(live.Type), live.Data
		s.RecordSetting(setting, "Secret "+KeySecretName+", copied unchanged", "the cluster")
	case found:
		s.RecordSetting(setting, "Secret "+KeySecretName+", unchanged", "the cluster")
		if _, applied := live.Annotations[corev1.LastAppliedConfigAnnotation]; applied {
			s.protectKeyFromPrune()
		}
	case s.Recorded != nil:
		key, err := s.readOutputFile(OutputKeyFile, "--existing-key")
		k.SecretType, k.Data = s.Recorded.EncryptionKey.SecretType, map[string][]byte{KeySecretDataKey: key}
		s.RecordSetting(setting, "Secret "+KeySecretName+", unchanged", "the earlier output")
		return err
	default:
		*k = generateEncryptionKey()
		if s.cluster != nil {
			s.RecordSetting(setting, "generated", "the cluster has no Secret "+KeySecretName)
			break
		}
		s.RecordDefault(setting, "generated for a first install", "--existing-key")
		s.Warn(`If Fairlead is already installed, kubectl reports "type: field is immutable" for Secret %s and keeps `+
			"the existing key. In that case, run this command again with --existing-key.", KeySecretName)
	}
	return nil
}

func (s *sources) isKeyInBase() bool {
	return s.Base.SecretsAndConfigMaps[spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: KeySecretName}] != nil
}

func (s *sources) wasInstalledWithExistingKey(ctx context.Context) (bool, error) {
	for _, name := range []string{SidecarServiceName, standaloneServiceName, ArmoryCoexistenceServiceName} {
		var live corev1.Service
		if _, err := s.cluster.get(ctx, s.Namespace, "services", name, &live); err != nil {
			return false, err
		}
		if live.Annotations[ExistingKeyAnnotation] == "true" {
			return true, nil
		}
	}
	return false, nil
}

func (s *sources) protectKeyFromPrune() {
	s.AddStep(`If you use "kubectl apply --prune", exclude the existing key from it`,
		fmt.Sprintf("%s annotate secret %s %s-", s.KubectlCommand(true), KeySecretName,
			corev1.LastAppliedConfigAnnotation))
}

func generateEncryptionKey() EncryptionKey {
	key := make([]byte, identity.KeyBytes)
	_, _ = rand.Read(key) // rand.Read never returns an error.
	return EncryptionKey{
		SecretType: keySecretTypePrefix + strings.ToLower(rand.Text()[:12]),
		Data:       map[string][]byte{KeySecretDataKey: []byte(base64.StdEncoding.EncodeToString(key) + "\n")},
	}
}
