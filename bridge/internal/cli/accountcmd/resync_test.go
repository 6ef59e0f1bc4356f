package accountcmd

import (
	"strings"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestResync_ReportsWhatWasNotCompared(t *testing.T) {
	groups := []*adminv1.ResyncedGroup{{Kind: "pod"}}
	for name, c := range map[string]struct {
		response   *adminv1.ResyncAccountResponse
		wantOutput string
		wantErr    bool
	}{
		"everything was listed": {&adminv1.ResyncAccountResponse{Groups: groups, Listed: true}, "in sync", false},
		"a list failed": {&adminv1.ResyncAccountResponse{Groups: groups, Listed: true,
			ListFailures: []*adminv1.ListFailure{{Kind: "job", Namespace: "shop", Reason: "forbidden"}}},
			"not listed in namespace shop: forbidden", true},
	} {
		var out strings.Builder
		printResync(&out, c.response)
		err := checkResync("prod", c.response)
		if (err != nil) != c.wantErr || !strings.Contains(out.String(), c.wantOutput) {
			t.Errorf("%s: got the error %v and the output:\n%s", name, err, &out)
		}
	}
}

func TestPrintResync_ShowsResultPerKind(t *testing.T) {
	var out strings.Builder
	printResync(&out, &adminv1.ResyncAccountResponse{Groups: []*adminv1.ResyncedGroup{{Kind: "pod"},
		{Kind: "pod", LinkedKind: "service", Differed: true}, {Kind: "job", Differed: true, GaveUp: true}}})
	for _, want := range []string{"KIND\tLINKED KIND\tRESULT", "pod\t-\tin sync", "pod\tservice\trepaired",
		"job\t-\tout of sync"} {
		if !strings.Contains(out.String(), want+"\n") {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}

func TestResync_RejectsRepeatedKind(t *testing.T) {
	err := resyncCommand(nil).ParseFlags([]string{"--kind", "pod", "--kind", "service"})
	if err == nil || !strings.Contains(err.Error(), "only once") {
		t.Errorf("got the error %v", err)
	}
}
