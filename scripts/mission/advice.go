package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"sluice.internal/sluice.git/scripts/rig"
)

// advice is what the readiness report says about the bucket's limit.
type advice struct {
	Recommended int `json:"recommended_max_connections"`
	Measured    struct {
		Peak int `json:"peak"`
	} `json:"measured"`
}

// readAdvice asks the fleet for its report, and saves the text beside the nodes' files.
func (f *fleet) readAdvice(ctx context.Context) (advice, error) {
	address := f.nodes[0].Addr(f.nodes[0].Ports.Health)
	text, err := rig.Report(ctx, address, adminToken, "text")
	if err != nil {
		return advice{}, fmt.Errorf("report: %w", err)
	}
	if err := os.WriteFile(filepath.Join(f.dir, "report.txt"), text, 0o600); err != nil {
		return advice{}, err
	}
	body, err := rig.Report(ctx, address, adminToken, "json")
	if err != nil {
		return advice{}, fmt.Errorf("report: %w", err)
	}
	var report struct {
		Buckets [1]advice `json:"buckets"`
	}
	err = json.Unmarshal(body, &report)
	return report.Buckets[0], err
}
