package config

import (
	"github.com/fairlead/fairlead/internal/cachefields"
)

func (b *builder) setCacheFields(value *string) {
	if value == nil {
		b.config.Kubernetes.CacheFields = cachefields.Reduced
		return
	}
	var err error
	if b.config.Kubernetes.CacheFields, err = cachefields.ParseMode(*value); err != nil {
		b.addErrorf("kubernetes.cacheFields: %v", err)
	}
}
