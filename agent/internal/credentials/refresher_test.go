package credentials

import (
	"testing"
	"time"
)

func TestRefresher_PollsFilesOfAllAccountsTogether(t *testing.T) {
	r, start := New("a", Location{KubeconfigFile: "kubeconfig"}, Options{}), time.Unix(1000, 0)
	for offset := -filePollInterval / 2; offset < filePollInterval/2; offset += 70 * time.Millisecond {
		if next := offset + r.pollDelay(start.Add(offset), filePollInterval); next != filePollInterval {
			t.Errorf("the poll at %s is followed by one at %s, want %s", offset, next, filePollInterval)
		}
	}
}
