package render

import (
	"cmp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// ExtrasFile is the output's copy of the user's additions to the bridge.
const ExtrasFile = detect.OutputExtrasFile

// encodeExtras returns the extras as YAML. References to the base's generated Secrets and ConfigMaps lose their hash,
// so that kustomize keeps them current.
func encodeExtras(p detect.Plan) (*yaml.Node, error) {
	n, err := yamledit.FromObject(p.Bridge.Extras)
	if err != nil {
		return nil, err
	}
	yamledit.Walk(n, func(n *yaml.Node) {
		for key, value := range yamledit.Entries(n) {
			kind := spinnaker.SecretKind
			if strings.HasPrefix(key, "configMap") {
				kind = spinnaker.ConfigMapKind
			}
			if name := cmp.Or(yamledit.Get(value, "secretName"), yamledit.Get(value, "name")); name != nil {
				name.Value, _ = p.Base.GeneratedName(spinnaker.ObjectRef{Kind: kind, Name: name.Value})
			}
		}
	})
	return n, nil
}

// addExtras adds the user's additions to the bridge of a pod. It does nothing if the pod does not define the bridge.
func (c *customizer) addExtras(pod *yaml.Node) {
	bridge := yamledit.FindItem(yamledit.Get(pod, "containers"), spinnaker.BridgeContainerName)
	if yamledit.Get(bridge, "image") == nil {
		return
	}
	for key, value := range yamledit.Entries(yamledit.Clone(c.extras)) {
		switch key {
		case "env":
			for _, item := range value.Content {
				yamledit.PutItem(bridge, key, item)
			}
		case "volumes":
			yamledit.Append(pod, key, value.Content...)
		case "volumeMounts":
			yamledit.Append(bridge, key, value.Content...)
		default:
			yamledit.Set(bridge, key, value)
		}
	}
}

// addSidecarExtras is like addExtras for a sidecar in Halyard's configuration. It rejects what Halyard cannot express.
func (r halyardRenderer) addSidecarExtras(sidecar *yaml.Node) error {
	unsupported := func(what string) error {
		return report.InvalidOptionf("Halyard's sidecars do not support %s; pass --bridge-extras with only literal variables "+
			"and whole Secrets or ConfigMaps, or use --method standalone", what)
	}
	e := r.Bridge.Extras
	switch {
	case e.Resources != nil:
		return unsupported("resources")
	case len(e.EnvFrom) > 0:
		return unsupported("envFrom")
	}
	for _, v := range e.Env {
		if v.ValueFrom != nil {
			return unsupported("valueFrom, which " + v.Name + " uses")
		}
		quoted := strconv.Quote(v.Value) // Halyard adds the quotes, but escapes nothing.
		yamledit.Set(yamledit.Get(sidecar, "env"), v.Name, yamledit.Quoted(quoted[1:len(quoted)-1]))
	}
	used := r.databaseSecrets()
	for _, m := range e.VolumeMounts {
		var kind, name string
		switch v := extras.FindVolume(e.Volumes, m.Name); {
		case v == nil || m.SubPath+m.SubPathExpr != "":
		case v.Secret != nil && isWholeVolume(v.Secret.Items, v.Secret.Optional, v.Secret.DefaultMode):
			kind, name = "secret", v.Secret.SecretName
		case v.ConfigMap != nil && isWholeVolume(v.ConfigMap.Items, v.ConfigMap.Optional, v.ConfigMap.DefaultMode):
			kind, name = "configMap", v.ConfigMap.Name
		}
		if kind == "" {
			return unsupported("the type or the options of the volume at " + m.MountPath)
		}
		if _, isUsed := used[name]; isUsed || extras.IsGeneratedVolume(name) || !r.isFreeVolumeName(name) {
			return report.InvalidOptionf("cannot mount %s at %s, because Halyard would give its volume an invalid or duplicate "+
				"name; pass --bridge-extras with a copy that has another name, without dots", name, m.MountPath)
		}
		used[name] = nil
		yamledit.Append(sidecar, kind+"VolumeMounts", yamledit.Mapping(kind+"Name", name, "mountPath", m.MountPath))
	}
	return nil
}

func isWholeVolume(items []corev1.KeyToPath, optional *bool, mode *int32) bool {
	return len(items) == 0 && (optional == nil || !*optional) &&
		(mode == nil || *mode == corev1.SecretVolumeSourceDefaultMode)
}

// addExtrasFile adds the copy of the extras, and protects the files in which a variable has credentials.
func (r *renderer) addExtrasFile(files FileSet) {
	if len(r.extras.Content) == 0 {
		return
	}
	copied := yamledit.Clone(r.extras)
	copied.HeadComment = "Your additions to the bridge. Applying this directory does not read this file.\n" +
		"After you edit it, run \"fairlead install\" on this directory again."
	files[ExtrasFile] = &File{documents: []*yaml.Node{copied}}
	for _, variable := range r.Bridge.Extras.CredentialVariables() {
		r.Warn("%s appears to contain credentials, so .gitignore lists the files that set it. To commit them, use "+
			"valueFrom.secretKeyRef in --bridge-extras.", variable)
		for _, f := range files {
			for _, document := range f.documents {
				yamledit.Walk(document, func(n *yaml.Node) { f.IsSensitive = f.IsSensitive || n.Value == variable })
			}
		}
	}
}
