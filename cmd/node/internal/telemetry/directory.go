package telemetry

import (
	"fmt"
	"io"

	"sluice.internal/sluice.git/cmd/node/internal/directory"
)

// writeDirectory writes the metrics of the tenant directory, if there is one.
func writeDirectory(w io.Writer, s *directory.State) {
	if s == nil {
		return
	}
	fmt.Fprintf(w, "proxy_directory_entries %d\n", s.Mapping.Len())
	fmt.Fprintf(w, "proxy_directory_last_read_successful %g\n", bit(s.Err == nil))
	fmt.Fprintf(w, "proxy_directory_last_read_success_timestamp_seconds %d\n", s.Read.Unix())
	fmt.Fprintf(w, "proxy_directory_missing_names %d\n", s.Mapping.Missing())
	fmt.Fprintf(w, "proxy_directory_saved %g\n", bit(s.SaveErr == nil))
}
