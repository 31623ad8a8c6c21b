#!/bin/sh
# Debian says "configure" and the version that was there before, Red Hat how many
# there are now. The service is neither started, for it has no servers yet, nor
# restarted: clients would lose their connections, at all nodes of a fleet at once
# where updates install themselves.
set -e
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
if [ "${1:-}" = 1 ] || { [ "${1:-}" = configure ] && [ -z "${2:-}" ]; }; then
  if [ -f /etc/sluice/buckets.yaml ]; then # from an installation without packages
    echo "sluice: a running node keeps the old version until a restart, which disconnects its clients: systemctl restart sluice"
    if [ -f /etc/systemd/system/sluice.service ]; then
      echo "sluice: /etc/systemd/system/sluice.service hides the unit of the package; remove it, unless you have changed it"
    fi
    exit 0
  fi
  echo "sluice: now name your SQL Server: sluice init --dir /etc/sluice"
  echo "sluice: then: systemctl enable --now sluice"
else
  echo "sluice: a running node keeps the old version until you run: sluice upgrade --keep-clients"
fi
