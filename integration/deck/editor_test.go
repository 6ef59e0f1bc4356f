package deck

import "testing"

func TestEditor_ShowsGroupAndItsResources(t *testing.T) {
	f := newFixture(t, object{"waves": waves("5m", "0s"), "autoRollback": true})
	stage := scaleStage(group)
	// Without a saved name, the picker's options can come only from the members.
	stage["manifestName"] = "deployment"
	pipeline := f.savePipeline(stage)
	for _, v := range []variant{withoutPlugin, withPlugin} {
		b := f.browse(v, "/executions/configure/"+pipeline)
		b.click(".pipeline-graph .label-body a", "Scale")
		if v == withPlugin {
			b.expect(groupPreview, group+" is a group of 4 clusters in 3 waves", "rollback is on",
				"Wave 1 canary soak 5m", "Wave 3 ap-south us-east")
		}
		b.click(".form-group:has(input[type=radio]) + .form-group .Select-arrow-zone", "")
		b.expect(".Select-option", "web")
		b.inspect("editor")
	}
}
