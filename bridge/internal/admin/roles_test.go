package admin

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const servicePath = "/fairlead.admin.v1.AdminService/"

func TestAccessRules_CoverEveryProcedure(t *testing.T) {
	viewer := Caller{Identity: identity.Identity{Name: "ada", Role: identity.RoleViewer}}
	methods := adminv1.File_fairlead_admin_v1_admin_proto.Services().ByName("AdminService").Methods()
	if len(accessRules) != methods.Len() {
		t.Errorf("got %d rules for %d procedures", len(accessRules), methods.Len())
	}
	for i := range methods.Len() {
		requestType, err := protoregistry.GlobalTypes.FindMessageByName(methods.Get(i).Input().FullName())
		must.NoError(t, err)
		procedure, request := servicePath+string(methods.Get(i).Name()), requestType.New().Interface()
		d := decideAccess(viewer, procedure, request)
		if d != nil && (d.Allowed || d.RequiredPermission == noRuleMessage) {
			t.Errorf("%s has no rule, or a viewer may call it: %+v", procedure, *d)
		}
		if action, _, _ := describeRequest(procedure, request); (d == nil) != (action == procedure) {
			t.Errorf("%s must have an audit action if and only if it requires a permission", procedure)
		}
	}
}

func TestDecideAccess_DeniesUnknownProcedureOrRequest(t *testing.T) {
	operator := Caller{Identity: identity.Identity{Name: "ada", Role: identity.RoleOperator}}
	for _, procedure := range []string{"", "GetStatus", "/other.Service/GetStatus", servicePath + "Unknown",
		servicePath + "PauseAccount"} {
		d := decideAccess(operator, procedure, &adminv1.GetStatusRequest{})
		if d == nil || d.Allowed || d.Action != procedure {
			t.Errorf("%q: got %+v, want a denial that is audited under the procedure", procedure, d)
		}
	}
}
