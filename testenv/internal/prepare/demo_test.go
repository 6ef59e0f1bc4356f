package prepare

import (
	"io"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/progress"
)

func TestRunForDemo_RejectsInvalidVariablesBeforeItBuilds(t *testing.T) {
	board := progress.New(io.Discard)
	defer board.Close()
	for _, test := range []struct{ cluster, clouddriver, want string }{
		{"fastest", "", `invalid CLUSTER "fastest": choose from embedded`},
		{"", "host", `invalid CLOUDDRIVER "host"`},
		{"", "none", `invalid CLOUDDRIVER "none"`},
		{"", "1.20", `invalid CLOUDDRIVER "1.20"`},
	} {
		// Without a cache, any attempt to build would panic.
		err := RunForDemo(t.Context(), nil, board, test.cluster, test.clouddriver)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %s", err, test.want)
		}
	}
}
