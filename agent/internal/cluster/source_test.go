package cluster

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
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

func TestSource_RejectsIncompleteResponses(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t)
	client, err := newInventoryClient(t.Context(), f.cluster.connection)
	must.NoError(t, err)
	src := f.newKindWatch("cm").newListWatcher(client, "default")
	proxy.stubResponses(-1, isFirstPage, fixedResponse(http.StatusOK, `{"items":[]}`))
	if _, _, err := src.list(t.Context(), func() {}, nil); err == nil {
		t.Error("a response without a resource version counts as an empty list")
	}

	proxy.stubResponses(-1, isWatch, fixedResponse(http.StatusOK, `{"type":"ADDED","object":{}}{"type":"DELETED","ob`))
	events := 0
	version, err := src.watch(t.Context(), "1", func() {}, func(string) {}, func(watchEvent) (string, error) {
		if events++; events > 1 {
			return "", errSinkFailed
		}
		return "2", nil
	})
	if !errors.Is(err, io.ErrUnexpectedEOF) || version != "2" {
		t.Errorf("the watch ended with %v at version %s after %d events", err, version, events)
	}
}
