package statement

import "strings"

// harmlessProcedures are system procedures that change no session state. They
// cover the catalog, cursor metadata, OLE objects, help, the engine, security,
// linked servers and SQL Server Agent. An object from sp_OACreate is destroyed
// at the end of its batch. None of them runs user code, except for DDL
// triggers.
var harmlessProcedures = func() map[string]procedure {
	all := map[string]procedure{}
	for _, name := range strings.Fields(harmlessNames) {
		all[name] = procHarmless
	}
	for _, name := range strings.Fields(catalogNames) {
		all[name] = procCatalog
	}
	for _, name := range strings.Fields(msdbNames) {
		all[name] = procMsdb
	}
	return all
}()

const harmlessNames = `
sp_catalogs sp_column_privileges sp_column_privileges_ex sp_columns sp_columns_ex sp_databases
sp_datatype_info sp_fkeys sp_foreignkeys sp_indexes sp_linkedservers sp_pkeys sp_primarykeys
sp_server_info sp_special_columns sp_sproc_columns
sp_statistics sp_stored_procedures sp_table_privileges sp_table_privileges_ex sp_table_types
sp_table_type_columns sp_tables sp_tables_ex sp_procedure_params_managed
sp_procedure_params_rowset

sp_cursor_list sp_describe_cursor sp_describe_cursor_columns sp_describe_cursor_tables sp_describe_first_result_set
sp_describe_parameter_encryption sp_describe_undeclared_parameters
sp_oacreate sp_oadestroy sp_oamethod sp_oagetproperty sp_oasetproperty sp_oageterrorinfo sp_oastop

sp_depends sp_help sp_helpconstraint sp_helpdb sp_helpdevice sp_helpextendedproc sp_helpfile sp_helpfilegroup sp_helpindex sp_helplanguage
sp_helpserver sp_helpsort sp_helpstats sp_helptext sp_helptrigger sp_lock sp_monitor sp_server_diagnostics sp_spaceused sp_validname sp_who sp_who2
sp_helpdbfixedrole sp_helplinkedsrvlogin sp_helplogins sp_helpntgroup sp_helpremotelogin sp_helprole sp_helprolemember sp_helprotect
sp_helpsrvrole sp_helpsrvrolemember sp_helpuser sp_srvrolepermission sp_dbfixedrolepermission sp_validatelogins sp_mshasdbaccess

sp_delete_backuphistory sp_estimate_data_compression_savings sp_get_database_firewall_rule sp_sequence_get_range sp_start_job sp_stop_job
sp_testlinkedserver sp_readerrorlog sp_enumerrorlogs sp_cycle_errorlog sp_trace_generateevent sp_flush_log

sp_tablecollations sp_bcp_dbcmptlevel sp_columns_managed sp_oledb_ro_usrname
sp_catalogs_rowset sp_columns_rowset sp_foreign_keys_rowset sp_indexes_rowset
sp_primary_keys_rowset sp_procedures_rowset sp_provider_types_rowset
sp_schemata_rowset sp_tables_rowset sp_tables_rowset2 sp_views_rowset

xp_cmdshell xp_create_subdir xp_delete_file xp_dirtree xp_enumerrorlogs xp_enumgroups xp_fileexist xp_fixeddrives xp_instance_regread
xp_logevent xp_loginconfig xp_logininfo xp_msver xp_readerrorlog xp_regread xp_sprintf xp_sqlagent_enum_jobs xp_sscanf xp_subdirs
`

// msdbNames are procedures of Database Mail and SQL Server Agent. Any SQL that
// they are given, such as a mail's query, runs in another session.
const msdbNames = `
sp_send_dbmail sp_notify_operator sp_help_job sp_help_jobactivity sp_help_jobhistory sp_help_jobschedule sp_help_jobstep sp_help_operator
sp_help_schedule sp_add_job sp_add_jobschedule sp_add_jobserver sp_add_jobstep sp_add_schedule sp_attach_schedule sp_update_job
sp_update_jobstep sp_update_schedule sp_delete_job sp_delete_jobstep sp_delete_schedule sp_purge_jobhistory
`

const catalogNames = `
sp_addextendedproc sp_addextendedproperty sp_addmessage sp_addtype sp_addumpdevice sp_altermessage sp_attach_db sp_attach_single_file_db
sp_autostats sp_bindefault sp_bindrule sp_configure sp_control_plan_guide sp_create_plan_guide sp_createstats sp_dbcmptlevel
sp_detach_db sp_renamedb sp_dropdevice sp_dropextendedproc sp_dropextendedproperty sp_dropmessage sp_droptype
sp_indexoption sp_procoption sp_recompile sp_refreshsqlmodule sp_refreshview
sp_settriggerorder sp_tableoption sp_unbindefault sp_unbindrule sp_updateextendedproperty sp_updatestats

sp_addapprole sp_addlogin sp_addrole sp_addrolemember sp_addsrvrolemember sp_adduser sp_approlepassword sp_change_users_login
sp_changedbowner sp_changeobjectowner sp_defaultdb sp_defaultlanguage sp_denylogin sp_dropapprole sp_droplogin sp_droprole sp_droprolemember
sp_dropsrvrolemember sp_dropuser sp_grantdbaccess sp_grantlogin sp_password sp_revokedbaccess sp_revokelogin

sp_addlinkedserver sp_addlinkedsrvlogin sp_addserver sp_droplinkedsrvlogin sp_dropserver sp_serveroption
`
