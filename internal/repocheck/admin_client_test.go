package repocheck_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/fairlead/fairlead/internal/testing/generated"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestAdminClient_MatchesService(t *testing.T) {
	const file = root + "/bridge/internal/admin/adminclient/procedures.go"
	sourceTemplate, err := template.ParseFiles(file + ".tmpl")
	must.NoError(t, err)

	methods := adminv1.File_fairlead_admin_v1_admin_proto.Services().ByName("AdminService").Methods()
	var procedures []protoreflect.MethodDescriptor
	for i := range methods.Len() {
		procedures = append(procedures, methods.Get(i))
	}

	var source strings.Builder
	must.NoError(t, sourceTemplate.Execute(&source, procedures))
	generated.Check(t, file, source.String(), *update)
}

func TestAdminClient_GenericInterfacesAreConfined(t *testing.T) {
	genericInterface := regexp.MustCompile(`adminv1connect\.\w*AdminService(Client|Handler)\b`)
	allowedFiles := []string{
		"bridge/api.go",
		"bridge/internal/admin/adminclient/client.go",
		"bridge/internal/admin/api/pollingapi/polling.go",
	}

	repository := os.DirFS(root)
	must.NoError(t, fs.WalkDir(repository, "bridge", func(file string, _ fs.DirEntry, err error) error {
		must.NoError(t, err)
		isProductCode := path.Ext(file) == ".go" && !strings.HasSuffix(file, "_test.go")
		if !isProductCode || slices.Contains(allowedFiles, file) {
			return nil
		}

		source, err := fs.ReadFile(repository, file)
		must.NoError(t, err)
		if name := genericInterface.Find(source); name != nil {
			t.Errorf("%s uses %s, which slows the compilation of its importers; see package adminclient", file, name)
		}
		return nil
	}))
}
