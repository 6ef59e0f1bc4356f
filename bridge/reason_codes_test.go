package bridge_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestReasonCodes_ReachAdminAPI(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).NewDatabase(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	awaitCode := func(account, code string) {
		b.WaitFor(account+" has the code "+code, func() bool {
			_, body := b.Post("/fairlead.admin.v1.AdminService/GetAccount", `{"name":"`+account+`"}`)
			return strings.Contains(body, `"problemCode":"`+code+`"`) &&
				strings.Contains(body, `"reasonCode":"`+code+`"`)
		})
	}

	agent := b.ConnectAgent(bridgetest.NewHello("agent", "current", "old"))
	const refused = "dial tcp 127.0.0.1:14010: connect: connection refused"
	for _, facts := range []*linkv1.Facts{{Account: "old", Problem: refused},
		{Account: "current", Problem: refused, ProblemCode: "TLSFailed"}} {
		agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: facts}})
	}
	awaitCode("old", "Unreachable")
	awaitCode("current", "TLSFailed")

	db := d.Open(t)
	row := store.DynamicAccount{Name: "dynamic", State: "INACTIVE", Definition: `{"name":"dynamic"}`}
	version, err := db.CreateDynamicAccount(t.Context(), row, []byte("unused"), -1)
	must.NoError(t, err)
	row.Version, row.Reason, row.ReasonCode = version, "reworded", "Forbidden"
	_, err = db.UpdateDynamicAccount(t.Context(), row, nil, -1, false)
	must.NoError(t, err)
	awaitCode("dynamic", "Forbidden")
	// An older bridge updates the message and leaves the code.
	d.Exec(t, "UPDATE fairlead_dynamic SET reason = 'no agent is connected', version = version + 1")
	awaitCode("dynamic", "NoEligibleAgent")

	expectAdminResponse(t, b, "SetGroup", `{"definition":"{\"name\":\"g\",\"accounts\":[\"a\"],\"settle\":\"x\"}"}`,
		http.StatusBadRequest, `"reasonCode":"InvalidField"`, `"field":"settle"`)
	expectAdminResponse(t, b, "RollBackRollout", `{"group":"g","id":"r1","dryRun":true,"noWait":true}`,
		http.StatusNotFound, `"reasonCode":"GroupNotFound"`)
	d.Exec(t, "UPDATE fairlead_audit SET detail = 'reworded'")
	expectAdminResponse(t, b, "ListAudit", `{"actionPrefix":"group.rollback"}`, http.StatusOK,
		`"outcomeCode":"Failed"`, `"dryRun":true`, `"noWait":true`, `"rolloutId":"r1"`)
}
