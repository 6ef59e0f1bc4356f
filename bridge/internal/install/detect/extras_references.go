package detect

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// checkReferences names the Secrets and ConfigMaps of the extras that neither the base nor the cluster has. A pod
// waits for them forever.
func (s *sources) checkReferences(e extras.Extras) error {
	if s.cluster == nil {
		return nil
	}
	isChecked := map[spinnaker.ObjectRef]bool{{Kind: spinnaker.SecretKind, Name: KeySecretName}: true}
	for ref := range s.Base.SecretsAndConfigMaps {
		ref.Name, _ = s.Base.GeneratedName(ref)
		isChecked[ref] = true
	}
	for _, ref := range requiredObjects(e) {
		if isChecked[ref] {
			continue
		}
		isChecked[ref] = true
		switch data, err := s.readSecretOrConfigMap(ref); {
		case report.HasReason(err, report.Denied):
			s.Warn("Could not check %s %s, because this context cannot read it.", ref.Kind, ref.Name)
		case err != nil:
			return err
		case data == nil:
			s.RequireReview("%s %s of --bridge-extras does not exist in namespace %q. Create it first, because new "+
				"pods cannot start without it.", ref.Kind, ref.Name, s.Namespace)
		}
	}
	return nil
}

func requiredObjects(e extras.Extras) (refs []spinnaker.ObjectRef) {
	add := func(kind, name string, isOptional *bool) {
		if isOptional == nil || !*isOptional {
			refs = append(refs, spinnaker.ObjectRef{Kind: kind, Name: name})
		}
	}
	for _, v := range e.Volumes {
		if v.Secret != nil {
			add(spinnaker.SecretKind, v.Secret.SecretName, v.Secret.Optional)
		} else if v.ConfigMap != nil {
			add(spinnaker.ConfigMapKind, v.ConfigMap.Name, v.ConfigMap.Optional)
		}
	}
	for _, from := range e.EnvFrom {
		if from.SecretRef != nil {
			add(spinnaker.SecretKind, from.SecretRef.Name, from.SecretRef.Optional)
		} else if from.ConfigMapRef != nil {
			add(spinnaker.ConfigMapKind, from.ConfigMapRef.Name, from.ConfigMapRef.Optional)
		}
	}
	for _, v := range e.Env {
		if from := cmp.Or(v.ValueFrom, &corev1.EnvVarSource{}); from.SecretKeyRef != nil {
			add(spinnaker.SecretKind, from.SecretKeyRef.Name, from.SecretKeyRef.Optional)
		} else if from.ConfigMapKeyRef != nil {
			add(spinnaker.ConfigMapKind, from.ConfigMapKeyRef.Name, from.ConfigMapKeyRef.Optional)
		}
	}
	return refs
}
