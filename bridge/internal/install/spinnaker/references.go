package spinnaker

import "maps"

const (
	SecretKind    = "Secret"
	ConfigMapKind = "ConfigMap"
)

// ObjectRef names a Secret or ConfigMap in Spinnaker's namespace.
type ObjectRef struct{ Kind, Name string }

// SecretOrConfigMapReader returns the keys and values of a Secret or ConfigMap, or nil if the resource does not exist.
type SecretOrConfigMapReader func(ObjectRef) (map[string][]byte, error)

// SecretKeyRef refers to one key of a Secret in Spinnaker's namespace.
type SecretKeyRef struct{ Secret, Key string }

func (r ObjectRef) String() string { return r.Kind + " " + r.Name }

// MergeData combines the binary and text entries of a Secret or ConfigMap.
func MergeData(binary map[string][]byte, text map[string]string) map[string][]byte {
	data := map[string][]byte{}
	maps.Copy(data, binary)
	for key, value := range text {
		data[key] = []byte(value)
	}
	return data
}

func (s SecretKeyRef) String() string { return "key " + s.Key + " of Secret " + s.Secret }
