package trial

// sessionVisibility checks that a login which is said to see only its own session really does.
func (t *trial) sessionVisibility() {
	sees, err := t.link.Prober().SeesOtherSessions(0)
	t.must(err)
	if err == nil && !sees {
		t.expect("without VIEW SERVER STATE", "SELECT COUNT(*) FROM sys.dm_exec_sessions WHERE session_id <> @@SPID", "0")
	}
}
