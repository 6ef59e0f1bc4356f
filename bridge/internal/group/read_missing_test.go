package group

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRead_NamesMembersThatLackTheResource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.kubectl("shop-01", applyWeb("1"))
		warningsOfGet := func(opts call.Options) string {
			op := inNamespace("-o json get deployment web").op()
			outcome, err := w.groups().Run(t.Context(), "shops", op, opts, io.Discard)
			must.NoError(t, err)
			return strings.Join(outcome.GetWarnings(), "\n")
		}

		if got := warningsOfGet(call.Options{}); !strings.HasSuffix(got, "deployment web:\n  shop-00\n  shop-02") {
			t.Errorf("a user got the warnings %q", got)
		}
		if got := warningsOfGet(call.Options{Resumption: fromOldPlugin.Resumption}); got != "" {
			t.Errorf("Clouddriver got the warnings %q", got)
		}
	})
}
