package fleet

import (
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// sameCredentialSource reports whether two versions of an account get their credentials in the same way.
func sameCredentialSource(a, b config.Account) bool {
	source := func(a config.Account) config.Account {
		return config.Account{
			ServiceAccount:   a.ServiceAccount,
			KubeconfigFile:   a.KubeconfigFile,
			KubeconfigSecret: a.KubeconfigSecret,
			Kubeconfig:       a.Kubeconfig,
			Context:          a.Context,
			Server:           a.Server,
			Insecure:         a.Insecure,
			NoProxy:          a.NoProxy,
		}
	}
	return reflect.DeepEqual(source(a), source(b))
}

// sameWatchSettings reports whether two versions of an account watch and cache the same resources in the same way.
// It also compares the default namespace, which a Cluster reads only when it is created, and the inherited
// settings, for which the session expects a restart.
func sameWatchSettings(a, b config.Account) bool {
	watch := func(a config.Account) config.Account {
		return config.Account{
			DefaultNamespace:                 a.DefaultNamespace,
			Namespaces:                       a.Namespaces,
			OmitNamespaces:                   a.OmitNamespaces,
			Kinds:                            a.Kinds,
			OmitKinds:                        a.OmitKinds,
			OnlyNamespaced:                   a.OnlyNamespaced,
			OnlySpinnakerManaged:             a.OnlySpinnakerManaged,
			CustomKinds:                      a.CustomKinds,
			CacheAllApplicationRelationships: a.CacheAllApplicationRelationships,
		}
	}
	samePolicy := func(a, b *linkv1.CachingPolicy) bool { return proto.Equal(a, b) }
	if !slices.EqualFunc(a.CachingPolicies, b.CachingPolicies, samePolicy) || !proto.Equal(a.Inherited, b.Inherited) {
		return false
	}
	return reflect.DeepEqual(watch(a), watch(b))
}
