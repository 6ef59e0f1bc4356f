package sandbox

import (
	"strings"
	"testing"
)

func TestParseHierarchies_RejectsCgroupV2(t *testing.T) {
	if _, err := parseHierarchies("0::/user.slice\n"); err == nil || !strings.Contains(err.Error(), "cgroup v2") {
		t.Errorf("got %v, want an error that names cgroup v2", err)
	}
}

func TestParseHierarchies_AcceptsCombinedControllers(t *testing.T) {
	all, err := parseHierarchies("6:cpu,cpuacct:/a:b\n5:memory:/\n4:cpuset:/\n3:devices:/\n2:freezer:/\n1:pids:/\n0::/\n")
	if err != nil || len(all) != 6 || all[0].dir() != "/sys/fs/cgroup/cpu,cpuacct/a:b" {
		t.Errorf("got %v, %v", all, err)
	}
}
