package tsql

import (
	"slices"
	"strings"
)

// transactionViews are the system views of transactions and locks. They need VIEW SERVER STATE.
func transactionViews() map[string]sysRows {
	return map[string]sysRows{
		"sys.dm_os_waiting_tasks": define("session_id:s resource_description:n blocking_session_id:s wait_type:n wait_duration_ms:l exec_context_id:i=0", waitingTaskRows),
		"sys.dm_tran_session_transactions": define("session_id:i transaction_id:l is_user_transaction:b=1 is_local:b=1 is_enlisted:b is_bound:b enlist_count:i=0",
			transactionRows(func(s *Session, a *activity) [][]Value { return [][]Value{{int64(s.spid), int64(a.id)}} })),
		"sys.dm_tran_active_transactions": define("transaction_id:l name:n=user_transaction transaction_begin_time:d transaction_type:i=1 transaction_state:i=2",
			transactionRows(func(_ *Session, a *activity) [][]Value { return [][]Value{{int64(a.id)}} })),
		"sys.dm_tran_database_transactions": define("transaction_id:l database_id:i database_transaction_log_record_count:l database_transaction_type:i=1 database_transaction_state:i=4",
			transactionRows(func(_ *Session, a *activity) (rows [][]Value) {
				for _, l := range a.logged {
					rows = append(rows, []Value{int64(a.id), int64(l.database), l.records})
				}
				return rows
			})),
		"sys.dm_tran_active_snapshot_database_transactions": define("transaction_id:l session_id:i is_snapshot:i=1",
			transactionRows(func(s *Session, a *activity) [][]Value {
				if !a.snapshot {
					return nil
				}
				return [][]Value{{int64(a.id), int64(s.spid)}}
			})),
		"sys.dm_tran_locks": define("request_session_id:i resource_database_id:i resource_type:n=DATABASE resource_subtype:n= resource_associated_entity_id:l=0 request_mode:n=S "+
			"request_owner_type:n=SHARED_TRANSACTION_WORKSPACE request_owner_id:l=0 resource_description:n= request_type:n=LOCK request_status:n=GRANT", lockRows),
		// The engine has no memory-optimized tables.
		"sys.dm_db_xtp_transactions": emptyView("xtp_transaction_id:l transaction_id:l session_id:s state:i"),
		"sys.dm_os_memory_clerks":    emptyView("type:n name:n memory_node_id:s pages_kb:l"),
	}
}

// isTransactionView reports whether a lower-case name in the schema sys is one of transactionViews.
func isTransactionView(name string) bool {
	return strings.HasPrefix(name, "dm_tran_") || name == "dm_db_xtp_transactions" || name == "dm_os_memory_clerks" || name == "dm_os_waiting_tasks"
}

// sessionsOnServer returns the sessions on the same server as s, including s, by ID.
func (s *Session) sessionsOnServer() (list []*Session) {
	s.eng.mu.Lock()
	defer s.eng.mu.Unlock()
	for other := range s.eng.sessions {
		if other.login.Replica == s.login.Replica {
			list = append(list, other)
		}
	}
	slices.SortFunc(list, func(a, b *Session) int { return a.spid - b.spid })
	return list
}

// transactionRows makes a view's rows from those of each open transaction.
func transactionRows(of func(owner *Session, a *activity) [][]Value) func(*Session) [][]Value {
	return func(s *Session) (rows [][]Value) {
		for _, other := range s.sessionsOnServer() {
			a := &other.activity
			a.mu.Lock()
			if a.id != 0 {
				rows = append(rows, of(other, a)...)
			}
			a.mu.Unlock()
		}
		return rows
	}
}

func lockRows(s *Session) (rows [][]Value) {
	for _, other := range s.sessionsOnServer() {
		rows = append(rows, []Value{int64(other.spid), s.eng.databaseID(other.info.Load().Database)})
	}
	owned := transactionRows(func(owner *Session, a *activity) (rows [][]Value) {
		for _, l := range a.locks {
			rows = append(rows, []Value{int64(owner.spid), int64(l.database), l.resource, l.subtype, l.entity, l.mode, "TRANSACTION", int64(a.id)})
		}
		return rows
	})
	return slices.Concat(rows, owned(s), appLockRows(s))
}

var lockModes = map[string]string{"SHARED": "S", "UPDATE": "U", "INTENTSHARED": "IS", "INTENTEXCLUSIVE": "IX", "EXCLUSIVE": "X"}

func appLockRows(s *Session) (rows [][]Value) {
	l := &s.eng.locks
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, held := range l.held {
		database, _, _ := strings.Cut(key, "\x00")
		for _, h := range held {
			if h.s.login.Replica == s.login.Replica {
				rows = append(rows, []Value{int64(h.s.spid), s.eng.databaseID(database), "APPLICATION", "", int64(0), lockModes[h.mode], h.owner})
			}
		}
	}
	return rows
}
