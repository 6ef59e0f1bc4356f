package inventory

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/proto/cats"
)

func decodeManifest(kind cats.Type, manifest string) Resource {
	r, _ := Decode(cats.Key{Type: kind}, store.RowBody{Body: []byte(`{"attributes":{"manifest":` + manifest + `}}`)})
	return r
}

func TestDecode_AcceptsOnlyWholeNumbersAsCounts(t *testing.T) {
	for number, want := range map[string]uint32{
		"3": 3, "3.0": 3, "1.0E7": 10_000_000, "2.147483647E9": 2147483647,
		"1.5": 0, "-1.0": 0, "4.294967297E9": 0, "1.0E30": 0, "1E999": 0, `"3"`: 0, "[3]": 0,
	} {
		r := decodeManifest(kindDeployment, fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment",
"metadata":{"generation":%s},"spec":{"replicas":%[1]s},"status":{"observedGeneration":%[1]s,"replicas":%[1]s,
"readyReplicas":%[1]s,"updatedReplicas":%[1]s,"availableReplicas":%[1]s,"succeeded":null}}`, number))
		if r.Ready != want || r.Desired != want || (r.status.State == health.Healthy) != (want > 0) {
			t.Errorf("%s: got %d/%d and %+v, want %d", number, r.Ready, r.Desired, r.status, want)
		}
	}
}

func TestDecode_ReadsCronJobWithActiveJob(t *testing.T) {
	r := decodeManifest(kindCronJob, `{"apiVersion":"batch/v1","kind":"CronJob","status":{"active":[{"name":"a-1"}]}}`)
	if r.status.State != health.Healthy {
		t.Errorf("got %+v, want a healthy CronJob", r.status)
	}
}
