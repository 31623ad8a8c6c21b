package statement

import "strings"

// procedureTraits are the columns of procedureTable.
type procedureTraits struct {
	// effect classifies what the call does to the session. procHarmless leaves no session state.
	effect procedure
	// onlyReads means that no call leaves a write, lock or other state in its transaction. For procedures
	// that take a text or a handle, noteSystemCall decides by the arguments instead.
	onlyReads bool
}

// systemProcedures indexes procedureTable by name. The names match in any schema, because the server
// resolves an sp_ name to the system procedure first. So only names that SQL Server ships belong here.
var systemProcedures = func() map[string]procedureTraits {
	all := map[string]procedureTraits{}
	for _, row := range procedureTable {
		for name := range strings.FieldsSeq(row.names) {
			all[name] = procedureTraits{row.effect, row.onlyReads}
		}
	}
	return all
}()

// procedureTable lists the known system procedures. Its sources are Microsoft's page "System stored
// procedures (Transact-SQL)", and the calls of Microsoft's drivers, jTDS and FreeTDS. A procedure
// without a text or a handle runs no user code, except for DDL triggers.
var procedureTable = []struct {
	effect    procedure
	onlyReads bool
	names     string
}{
	// The catalog functions of ODBC and JDBC, and the schema collections of .NET.
	{procHarmless, true, `
sp_column_privileges sp_columns sp_columns_90 sp_columns_100 sp_columns_170 sp_columns_managed sp_databases
sp_datatype_info sp_datatype_info_90 sp_datatype_info_100 sp_datatype_info_170 sp_fkeys sp_linkedservers sp_pkeys
sp_procedure_params_managed sp_procedure_params_100_managed sp_server_info
sp_special_columns sp_special_columns_90 sp_special_columns_100 sp_sproc_columns sp_sproc_columns_90 sp_sproc_columns_100
sp_statistics sp_statistics_100 sp_stored_procedures sp_table_privileges sp_table_type_columns sp_table_type_columns_100
sp_table_type_pkeys sp_table_types sp_tables sp_tableswc
`},
	// The schema rowsets and properties of OLE DB.
	{procHarmless, true, `
sp_assemblies_rowset sp_assemblies_rowset2 sp_assembly_dependencies_rowset sp_assembly_dependencies_rowset2
sp_catalogs_rowset sp_catalogs_rowset2 sp_check_constbytable_rowset sp_check_constbytable_rowset2
sp_check_constraints_rowset sp_check_constraints_rowset2 sp_column_privileges_rowset sp_column_privileges_rowset2
sp_columns_rowset sp_columns_rowset2 sp_columns_90_rowset sp_columns_90_rowset2 sp_columns_100_rowset
sp_constr_col_usage_rowset sp_foreign_keys_rowset sp_foreign_keys_rowset2 sp_foreign_keys_rowset3
sp_indexes_rowset sp_indexes_rowset2 sp_indexes_90_rowset sp_indexes_90_rowset2 sp_indexes_100_rowset
sp_linkedservers_rowset sp_linkedservers_rowset2 sp_oledb_database sp_oledb_defdb sp_oledb_deflang sp_oledb_language sp_oledb_ro_usrname
sp_primary_keys_rowset sp_primary_keys_rowset2 sp_procedure_params_rowset sp_procedure_params_rowset2
sp_procedure_params_90_rowset sp_procedure_params_90_rowset2 sp_procedure_params_100_rowset sp_procedures_rowset sp_procedures_rowset2
sp_provider_types_rowset sp_provider_types_90_rowset sp_provider_types_100_rowset sp_schemata_rowset
sp_statistics_rowset sp_statistics_rowset2 sp_table_constraints_rowset sp_table_constraints_rowset2
sp_table_privileges_rowset sp_table_privileges_rowset2 sp_table_statistics_rowset sp_table_statistics2_rowset
sp_tables_info_rowset sp_tables_info_rowset2 sp_tables_info_rowset_64 sp_tables_info_rowset2_64
sp_tables_info_90_rowset sp_tables_info_90_rowset2 sp_tables_info_90_rowset_64 sp_tables_info_90_rowset2_64
sp_tables_rowset sp_tables_rowset2 sp_usertypes_rowset sp_usertypes_rowset2 sp_views_rowset sp_views_rowset2
sp_xml_schema_rowset sp_xml_schema_rowset2
`},
	// Metadata for statements and bulk loads.
	{procHarmless, true, `
sp_bcp_dbcmptlevel sp_describe_first_result_set sp_describe_parameter_encryption sp_describe_undeclared_parameters
sp_tablecollations sp_tablecollations_90 sp_tablecollations_100
`},
	// The catalogs of linked servers, which may join the transaction.
	{procHarmless, false, `
sp_catalogs sp_column_privileges_ex sp_columns_ex sp_columns_ex_90 sp_foreignkeys sp_indexes sp_primarykeys sp_table_privileges_ex sp_tables_ex
sp_assemblies_rowset_rmt sp_assembly_dependencies_rowset_rmt sp_catalogs_rowset_rmt sp_column_privileges_rowset_rmt
sp_columns_rowset_rmt sp_columns_90_rowset_rmt sp_foreign_keys_rowset_rmt sp_indexes_rowset_rmt sp_indexes_90_rowset_rmt
sp_primary_keys_rowset_rmt sp_table_privileges_rowset_rmt sp_tables_rowset_rmt sp_usertypes_rowset_rmt
`},
	// Cursor metadata and OLE objects. An object from sp_OACreate is destroyed at the end of its batch.
	{procHarmless, false, `
sp_cursor_list sp_describe_cursor sp_describe_cursor_columns sp_describe_cursor_tables
sp_oacreate sp_oadestroy sp_oamethod sp_oagetproperty sp_oasetproperty sp_oageterrorinfo sp_oastop
`},
	// Help, the engine, security and SQL Server Agent.
	{procHarmless, false, `
sp_depends sp_help sp_helpconstraint sp_helpdb sp_helpdevice sp_helpextendedproc sp_helpfile sp_helpfilegroup sp_helpindex sp_helplanguage
sp_helpserver sp_helpsort sp_helpstats sp_helptext sp_helptrigger sp_lock sp_monitor sp_server_diagnostics sp_spaceused sp_validname sp_who sp_who2
sp_helpdbfixedrole sp_helplinkedsrvlogin sp_helplogins sp_helpntgroup sp_helpremotelogin sp_helprole sp_helprolemember sp_helprotect
sp_helpsrvrole sp_helpsrvrolemember sp_helpuser sp_srvrolepermission sp_dbfixedrolepermission sp_validatelogins sp_mshasdbaccess

sp_delete_backuphistory sp_estimate_data_compression_savings sp_get_database_firewall_rule sp_sequence_get_range sp_start_job sp_stop_job
sp_testlinkedserver sp_readerrorlog sp_enumerrorlogs sp_cycle_errorlog sp_trace_generateevent sp_flush_log

xp_cmdshell xp_create_subdir xp_delete_file xp_dirtree xp_enumerrorlogs xp_enumgroups xp_fileexist xp_fixeddrives xp_instance_regread
xp_logevent xp_loginconfig xp_logininfo xp_msver xp_readerrorlog xp_regread xp_sprintf xp_sqlagent_enum_jobs xp_sscanf xp_subdirs
`},
	// A bind token is valid only during its transaction, which keeps the connection anyway.
	{procHarmless, false, "sp_getbindtoken"},
	// Database Mail and SQL Server Agent. Any SQL that they are given, such as a mail's query, runs in another session.
	{procMsdb, false, `
sp_send_dbmail sp_notify_operator sp_help_job sp_help_jobactivity sp_help_jobhistory sp_help_jobschedule sp_help_jobstep sp_help_operator
sp_help_schedule sp_add_job sp_add_jobschedule sp_add_jobserver sp_add_jobstep sp_add_schedule sp_attach_schedule sp_update_job
sp_update_jobstep sp_update_schedule sp_delete_job sp_delete_jobstep sp_delete_schedule sp_purge_jobhistory
`},
	{procCatalog, false, `
sp_addextendedproc sp_addextendedproperty sp_addmessage sp_addtype sp_addumpdevice sp_altermessage sp_attach_db sp_attach_single_file_db
sp_autostats sp_bindefault sp_bindrule sp_configure sp_control_plan_guide sp_create_plan_guide sp_createstats sp_dbcmptlevel
sp_detach_db sp_renamedb sp_dropdevice sp_dropextendedproc sp_dropextendedproperty sp_dropmessage sp_droptype
sp_indexoption sp_procoption sp_recompile sp_refreshsqlmodule sp_refreshview
sp_settriggerorder sp_tableoption sp_unbindefault sp_unbindrule sp_updateextendedproperty sp_updatestats

sp_addapprole sp_addlogin sp_addrole sp_addrolemember sp_addsrvrolemember sp_adduser sp_approlepassword sp_change_users_login
sp_changedbowner sp_changeobjectowner sp_defaultdb sp_defaultlanguage sp_denylogin sp_dropapprole sp_droplogin sp_droprole sp_droprolemember
sp_dropsrvrolemember sp_dropuser sp_grantdbaccess sp_grantlogin sp_password sp_revokedbaccess sp_revokelogin

sp_addlinkedserver sp_addlinkedsrvlogin sp_addserver sp_droplinkedsrvlogin sp_dropserver sp_serveroption
`},
	{procRename, false, "sp_rename"},
	{procText, false, "sp_executesql"},
	{procPrepare, false, "sp_prepare sp_prepexec sp_prepexecrpc sp_cursorprepare"},
	{procHandle, false, "sp_execute sp_unprepare"},
	{procCursorUnprepare, false, "sp_cursorunprepare"},
	{procCursorOpen, false, "sp_cursoropen sp_cursorexecute sp_cursorprepexec"},
	{procMetadataCursor, false, "sp_ddopen"},
	{procCursorUse, false, "sp_cursorfetch sp_cursoroption"},
	{procCursorWrite, false, "sp_cursor"},
	{procCursorClose, false, "sp_cursorclose"},
	{procSetAppRole, false, "sp_setapprole"},
	{procUnsetAppRole, false, "sp_unsetapprole"},
	{procSessionContext, false, "sp_set_session_context"},
	{procGetAppLock, false, "sp_getapplock"},
	{procReleaseAppLock, false, "sp_releaseapplock"},
	{procXMLPrepare, false, "sp_xml_preparedocument"},
	{procXMLRemove, false, "sp_xml_removedocument"},
	{procReset, false, "sp_reset_connection"},
	{procBind, false, "sp_bindsession"},
	{procConfigure, false, "sp_babelfish_configure"},
}
