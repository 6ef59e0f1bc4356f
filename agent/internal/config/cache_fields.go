package config

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/yamltree"
)

func (b *builder) setCacheFields(value *string) {
	if value == nil {
		return
	}
	var err error
	if b.config.Kubernetes.CacheFields, err = cachefields.ParseMode(*value); err != nil {
		b.addErrorf("kubernetes.cacheFields: %v", err)
	}
}

// rejectMisplacedCacheFields rejects the whole file if the key is indented too far. Rejecting only an account, or
// ignoring the key, would leave the setting unset, and the other accounts would send whole manifests.
func (t *configTree) rejectMisplacedCacheFields(n *yaml.Node, path string) {
	if n = yamltree.ResolveAlias(n); n.Kind != yaml.MappingNode {
		for _, item := range n.Content {
			t.rejectMisplacedCacheFields(item, path+"[]")
		}
		return
	}
	entries, _ := yamltree.MappingEntries(n, strings.ToLower)
	for _, e := range entries {
		child := joinPath(path, e.Key.Value)
		if strings.EqualFold(e.Key.Value, "cacheFields") && !strings.EqualFold(path, "kubernetes") {
			t.addProblem(nil, e.Key, child, "applies to all accounts; move it directly under kubernetes")
		}
		t.rejectMisplacedCacheFields(e.Value, child)
	}
}
