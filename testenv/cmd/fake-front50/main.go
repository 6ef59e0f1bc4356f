// Command fake-front50 is a fake of Front50, Spinnaker's metadata store. It stores nothing, and serves only the reads
// that Orca needs to run a pipeline that is posted to /orchestrate.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"time"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:0", "address to listen on")
	flag.Parse()
	server := &http.Server{Addr: *listen, Handler: routes(), ReadHeaderTimeout: 10 * time.Second}
	fmt.Fprintln(os.Stderr, "fake-front50:", server.ListenAndServe())
	os.Exit(1)
}

// routes reports that every pipeline and application exists, and that every list is empty.
func routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /pipelines/{id}/get", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, map[string]string{"id": r.PathValue("id")})
	})
	mux.HandleFunc("GET /v2/applications/{name}", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, map[string]string{"name": r.PathValue("name")})
	})
	// Gate's health check expects an object.
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, map[string]string{"status": "UP"})
	})
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, []any{}) })
	return mux
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value) // It fails only if the client has disconnected.
}
