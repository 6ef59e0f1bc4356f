package doctor

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSameDatabase_ComparesHostsAndSchemas(t *testing.T) {
	for _, c := range []struct {
		dsn, poolURL string
		want         Level
	}{
		{"postgres://u@staging/cd", "postgresql://prod/cd", Warning},
		{"postgres://u@prod:6432/cd", "postgresql://prod/cd", Warning},
		{"u@tcp(db:3306)/cd", "mysql://db2/cd", Warning},
		{"u@tcp(db:3306)/cd", "mysql://DB.spinnaker.svc/cd", OK},
		{"u@tcp(writer:3306)/cd", "mysql://reader/cd", OK},
		{"u@tcp(db:3306)/cd", "mysql://127.0.0.1/cd", OK},
		{"u@tcp(db:3306)/cd", "mysql://${HOST}/cd", Skipped},
		{"u@tcp(db:5432)/cd", "postgresql://db/cd", Fault},
		{"postgres://u@db/cd", "postgresql://db/cd?currentSchema=spin", OK},
		{"postgres://u@db/cd?search_path=spin", "postgresql://db/cd?currentSchema=spin,public", OK},
		{"postgres://u@db/cd?search_path=other", "postgresql://db/cd?currentSchema=spin", Warning},
	} {
		p, err := ReadProfile("clouddriver.yml",
			[]byte(jdbcURLPath+": jdbc:"+c.poolURL+"\n"+migrationJDBCURLPath+": jdbc:mysql://writer/cd"))
		must.NoError(t, err)
		target := &Target{Config: &config.Config{Database: config.Database{DSN: c.dsn}}, Profiles: []Profile{p}}
		findings := append(checkSameDatabase(&checkInput{Target: target}, ""), Finding{Level: OK})
		if findings[0].Level != c.want {
			t.Errorf("%s and %s: got %+v, want %s", c.dsn, c.poolURL, findings[0], c.want)
		}
	}
}

func TestSameDatabase_ReportsSkippedComparison(t *testing.T) {
	for _, url := range []string{"${DB_URL}", "encrypted:k8s!n:db!k:url", "jdbc:mysql://${HOST}/cd?password=hunter2"} {
		f := runProfileCheck(t, "clouddriver-cache",
			"sql: {enabled: true, cache.enabled: true}\nredis.enabled: false\n"+jdbcURLPath+": "+url)
		if f.Level != Skipped || !strings.Contains(f.Text, "cannot compare") || strings.Contains(f.Text, "hunter2") {
			t.Errorf("%s: got %+v", url, f)
		}
	}
}
