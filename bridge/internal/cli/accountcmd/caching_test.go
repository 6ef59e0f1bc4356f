package accountcmd

import (
	"bytes"
	"strings"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestPrintResync_ShowsResultPerKind(t *testing.T) {
	var out bytes.Buffer
	printResync(&out, []*adminv1.ResyncedGroup{{Kind: "pod"}, {Kind: "pod", LinkedKind: "service", Differed: true},
		{Kind: "job", Differed: true, GaveUp: true}})
	for _, want := range []string{"KIND\tLINKED KIND\tRESULT", "pod\t-\tin sync", "pod\tservice\trepaired",
		"job\t-\tout of sync"} {
		if !strings.Contains(out.String(), want+"\n") {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}
