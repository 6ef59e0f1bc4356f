package cluster

import (
	"errors"
	"testing"
)

func TestDecodeWatchError_DetectsExpiredVersion(t *testing.T) {
	for text, expired := range map[string]bool{
		`{"kind":"Status","code":410,"reason":"Expired","message":"too old resource version: 1 (2)"}`: true,
		`{"kind":"Status","code":410,"reason":"Gone"}`:                                                true,
		`{"kind":"Status","code":500,"reason":"InternalError","message":"etcd"}`:                      false,
		`[]`: false,
	} {
		if err := decodeWatchError([]byte(text)); err == nil || errors.Is(err, errResourceVersionExpired) != expired {
			t.Errorf("%s: %v", text, err)
		}
	}
}
