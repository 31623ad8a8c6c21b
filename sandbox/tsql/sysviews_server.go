package tsql

import "context"

// serverViews are the system views of logins, users, settings and storage.
func serverViews() map[string]sysRows {
	principals := func(kind string, ids ...principalRow) func(s *Session) [][]Value {
		return func(s *Session) (rows [][]Value) {
			s.eng.cat.mu.RLock()
			defer s.eng.cat.mu.RUnlock()
			made := s.db.accounts
			if kind == "LOGIN" {
				made = s.eng.cat.logins
			}
			for _, p := range ids {
				if p.name == "" {
					p.name = s.login.User
				}
				rows = append(rows, []Value{p.name, p.id, p.kind, p.desc, s.eng.started, s.eng.started, "master", "dbo", []byte{byte(p.id)}, p.fixed, false, "us_english"})
			}
			return append(rows, s.accountRows(made, kind)...)
		}
	}
	const cols = "name:n principal_id:i type:c1 type_desc:n create_date:d modify_date:d default_database_name:n default_schema_name:n sid:x is_fixed_role:b is_disabled:b default_language_name:n credential_id:i authentication_type:i=1 default_language_lcid:i owning_principal_id:i"
	login := principalRow{"", 267, "S", "SQL_LOGIN", false}
	list := []principalRow{{"public", 0, "R", "DATABASE_ROLE", false}, {"dbo", 1, "S", "SQL_USER", false}, {"guest", 2, "S", "SQL_USER", false}, {"INFORMATION_SCHEMA", 3, "S", "SQL_USER", false}, {"sys", 4, "S", "SQL_USER", false}}
	for i, name := range fixedRoles[1:] {
		list = append(list, principalRow{name, fixedRoleIDs[i], "R", "DATABASE_ROLE", true})
	}
	users := principals("USER", list...)
	return map[string]sysRows{
		"sys.server_principals":   define(cols, principals("LOGIN", login, principalRow{"public", 2, "R", "SERVER_ROLE", false}, principalRow{"sysadmin", 3, "R", "SERVER_ROLE", true})),
		"sys.sql_logins":          define(cols, func(s *Session) [][]Value { return filterRows(principals("LOGIN", login)(s), 2, "S") }),
		"sys.database_principals": define(cols, users),
		"sys.database_role_members": define("role_principal_id:i member_principal_id:i", func(s *Session) [][]Value {
			rows := users(s)
			s.eng.cat.mu.RLock()
			defer s.eng.cat.mu.RUnlock()
			return append([][]Value{{int64(16384), int64(1)}}, s.memberRows(s.db.accounts, rows)...)
		}),
		"sys.database_permissions": define("class:t class_desc:n major_id:i minor_id:i grantee_principal_id:i grantor_principal_id:i type:c permission_name:n state:c1 state_desc:n", func(*Session) [][]Value { return nil }),
		"sys.configurations": define("configuration_id:i name:n value:i minimum:i maximum:i value_in_use:i description:v is_dynamic:b is_advanced:b", func(*Session) (rows [][]Value) {
			for _, o := range serverSettings {
				rows = append(rows, []Value{o.id, o.name, o.value, int64(0), o.most, o.value, o.name, true, o.advanced})
			}
			return rows
		}),
		"sys.partitions":            define("partition_id:l object_id:i index_id:i partition_number:i hobt_id:l rows:l data_compression:t data_compression_desc:n", partitionRows),
		"sys.dm_db_partition_stats": define("partition_id:l object_id:i index_id:i partition_number:i row_count:l used_page_count:l reserved_page_count:l", partitionSizes),
		"sys.filegroups":            define("name:n data_space_id:i type:c type_desc:n is_default:b", func(*Session) [][]Value { return [][]Value{{"PRIMARY", int64(1), "FG", "ROWS_FILEGROUP", true}} }),
		"sys.database_files":        define("file_id:i type:t type_desc:n data_space_id:i name:n physical_name:n state:t state_desc:n size:i max_size:i growth:i", databaseFiles),
		"sys.master_files": define("database_id:i file_id:i type:t type_desc:n data_space_id:i name:n physical_name:n state:t state_desc:n size:i max_size:i growth:i", func(s *Session) (rows [][]Value) {
			for _, d := range s.eng.cat.databases() {
				for _, f := range filesOf(d) {
					rows = append(rows, append([]Value{int64(d.id)}, f...))
				}
			}
			return rows
		}),
		"sys.dm_os_wait_stats": define("wait_type:n waiting_tasks_count:l wait_time_ms:l max_wait_time_ms:l signal_wait_time_ms:l", func(*Session) [][]Value { return nil }),
		"sys.dm_os_sys_info": define("cpu_count:i physical_memory_kb:l sqlserver_start_time:d", func(s *Session) [][]Value {
			return [][]Value{{int64(1), int64(1 << 20), s.eng.started}}
		}),
	}
}

type principalRow struct {
	name  string // "" stands for the session's login
	id    int64
	kind  string
	desc  string
	fixed bool
}

type serverSetting struct {
	id       int64
	name     string
	value    int64
	most     int64
	advanced bool
}

var serverSettings = []serverSetting{
	{103, "user connections", 0, 32767, true},
	{115, "nested triggers", 1, 1, false},
	{117, "remote access", 1, 1, false},
	{124, "default language", 0, 9999, false},
	{505, "network packet size (B)", 4096, 32767, true},
	{518, "show advanced options", 0, 1, false},
	{1538, "cost threshold for parallelism", 5, 32767, true},
	{1539, "max degree of parallelism", 0, 32767, true},
	{1544, "max server memory (MB)", 2147483647, 2147483647, true},
	{1562, "clr enabled", 0, 1, false},
	{16384, "Agent XPs", 0, 1, true},
	{16390, "xp_cmdshell", 0, 1, true},
}

// partitionRows returns a partition row for each table without a clustered index and for
// each index.
func partitionRows(s *Session) (rows [][]Value) {
	s.eachPartition(func(t *table, index, count int64) {
		id := t.id<<16 | index
		rows = append(rows, []Value{id, t.id, index, int64(1), id, count, t.compressionOf(index), compressions[t.compressionOf(index)]})
	})
	return rows
}

func partitionSizes(s *Session) (rows [][]Value) {
	s.eachPartition(func(t *table, index, count int64) {
		pages := 1 + count/100
		rows = append(rows, []Value{t.id<<16 | index, t.id, index, int64(1), count, pages, pages})
	})
	return rows
}

func (s *Session) eachPartition(f func(t *table, index, rows int64)) {
	s.eachTable(func(t *table) {
		count := s.countRows(t)
		if t.isHeap() {
			f(t, 0, count)
		}
		for i := range t.keys {
			f(t, t.indexID(i), count)
		}
	})
}

// countRows is the number of rows of a table, 0 if it is unknown.
func (s *Session) countRows(t *table) int64 {
	st, err := s.open()
	if err != nil {
		return 0
	}
	row, err := st.firstRow(context.Background(), "SELECT count(*) FROM "+t.store)
	if err != nil || len(row) == 0 {
		return 0
	}
	n, _ := row[0].(int64)
	return n
}

func databaseFiles(s *Session) [][]Value { return filesOf(s.db) }

func filesOf(d *database) [][]Value {
	return [][]Value{
		{int64(1), int64(0), "ROWS", int64(1), d.name, "/var/opt/mssql/data/" + d.name + ".mdf", int64(0), "ONLINE", int64(1024), int64(-1), int64(8192)},
		{int64(2), int64(1), "LOG", int64(0), d.name + "_log", "/var/opt/mssql/data/" + d.name + "_log.ldf", int64(0), "ONLINE", int64(1024), int64(-1), int64(8192)},
	}
}
