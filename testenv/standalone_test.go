package testenv

import (
	"database/sql"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

func TestMySQL_HasTemplatesAndCountsRows(t *testing.T) {
	database := MySQL(t)
	db, err := sql.Open("mysql", database.DSN)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	for _, statement := range []string{
		"CREATE TABLE cats_v1_pod LIKE cats_v1_resource_template",
		"CREATE TABLE cats_v1_pod_rel LIKE cats_v1_rel_template",
		"INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES ('a', 'x', 'h', '{}', 1), ('b', 'x', 'h', '{}', 1)",
		"UPDATE cats_v1_pod SET last_updated = 1",
	} {
		if _, err := db.ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	changed, err := database.RowsChanged(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := int64(2) // the update changed no rows
	if !database.MariaDB {
		want = 4
	}
	if changed["cats_v1_pod"] != want || changed["cats_v1_pod_rel"] != 0 {
		t.Errorf("rows changed: %v, want %d in cats_v1_pod", changed, want)
	}
}

func TestPostgres_HasTemplatesAndCountsRows(t *testing.T) {
	database := StartDatabase(t, PostgresDatabase)
	db, err := OpenDatabase(database.DSN)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if _, err := db.ExecContext(t.Context(), "CREATE TABLE `cats_v1_replicaSet` (LIKE cats_v1_resource_template)"); err != nil {
		t.Fatal(err)
	}
	for want := range int64(3) {
		changed, err := database.RowsChanged(t.Context())
		if err != nil || changed["cats_v1_replicaset"] != want {
			t.Fatalf("rows changed: %v, %v; want %d", changed, err, want)
		}
		if _, err := db.ExecContext(t.Context(), "INSERT INTO cats_v1_replicaSet VALUES (?, 'x', 'h', '{}', ?)", "a",
			want); err != nil {
			t.Fatal(err)
		}
	}
}

func TestKube_ServesDefaultNamespace(t *testing.T) {
	cluster := Kube(t)
	config, err := clientcmd.BuildConfigFromFlags("", cluster.Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.CoreV1().ServiceAccounts("default").Get(t.Context(),
		"default", metav1.GetOptions{}); err != nil {
		t.Fatal(err)
	}
	if second := Kube(t); second != cluster {
		t.Error("a second call started a second control plane")
	}
}

func TestVault_ServesTLSAndEnablesAuthMethods(t *testing.T) {
	server := Vault(t)
	if _, err := server.Call(t.Context(), "POST", "secret/data/a/b",
		map[string]any{"data": map[string]any{"k": "v"}}); err != nil {
		t.Fatal(err)
	}
	for _, method := range []string{"userpass", "approle", "kubernetes"} {
		if _, err := server.Call(t.Context(), "POST", "sys/auth/"+method, map[string]any{"type": method}); err != nil {
			t.Error(err)
		}
	}
	server.URL = server.TLSURL
	if _, err := server.Call(t.Context(), "GET", "secret/data/a/b", nil); err == nil {
		t.Error("its certificate is trusted without its CA")
	}
}
