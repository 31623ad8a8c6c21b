package main

import (
	"errors"
	"math/rand/v2"
	"testing"

	"sluice.internal/sluice.git/scripts/rig"
)

func TestClientSometimesAbandonsItsTransaction(t *testing.T) {
	server, err := (&rig.Options{Network: rig.NewLoopback()}).AddHome("app")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close() //nolint:errcheck // nothing is pending
	db, err := open(server.Addr().String(), "app")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close() //nolint:errcheck // nothing is pending
	c, sessions := &client{rng: rand.New(rand.NewPCG(0, 0))}, map[int]int{}
	for range 60 {
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var depth int
		if err := errors.Join(c.transaction(t.Context(), conn), conn.QueryRowContext(t.Context(), "SELECT @@TRANCOUNT").Scan(&depth), conn.Close()); err != nil {
			t.Fatal(err)
		}
		sessions[depth]++
	}
	if sessions[1] == 0 || sessions[1] >= sessions[0] {
		t.Errorf("sessions by their final @@TRANCOUNT: %v", sessions)
	}
}
