# shellcheck shell=bash
# Periods of types, the PDCA cycle and maintenance announcements.

store_posture() {
    holdfast expiry set --type ssh-key --period 3000d --lead 7d
    holdfast remediation settings update --mode apply --allow save-snapshot --unused-after 3000d
    holdfast remediation run -o json > kept/cycle
    holdfast maintenance announce 'new disks' --in 360d --duration 7d -o json > kept/maintenance
    holdfast maintenance cancel "$(field id < kept/maintenance)"
}

ask_posture() {
    passing='secrets scheduled expiring overdue pending_rotations failing_rotations' same expiry holdfast expiry status -o json
    same pdca-settings holdfast remediation settings get -o json
    same cycle holdfast remediation get "$(field id < kept/cycle)" -o json
    same maintenance holdfast maintenance list -o json
}
