package recorded

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

func TestPod_ReplacesRecordedIdentity(t *testing.T) {
	containers := map[string]bool{}
	for n := range 100 {
		id := strconv.Itoa(n)
		app := &fakekube.Application{Name: "shop", ReplicaSetUID: "owner-" + id}
		text := Pod(app, n)(nil, fakekube.State{Namespace: "team", Name: "p", UID: id, Version: 7})
		var pod corev1.Pod
		must.NoError(t, json.Unmarshal(text, &pod))
		owner := pod.OwnerReferences[0]
		if pod.Name != "p" || pod.Namespace != "team" || string(pod.UID) != id || pod.ResourceVersion != "7" ||
			owner.Name != app.ReplicaSet() || string(owner.UID) != app.ReplicaSetUID ||
			strings.Contains(string(text), "recorded") {
			t.Fatalf("the pod has recorded values: %s", text)
		}
		for _, status := range pod.Status.ContainerStatuses {
			if containers[status.ContainerID] {
				t.Fatalf("two containers have the ID %s", status.ContainerID)
			}
			containers[status.ContainerID] = status.ContainerID != ""
		}
	}
}
