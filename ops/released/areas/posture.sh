# shellcheck shell=bash
# Periods of types, the PDCA cycle and maintenance announcements.

store_posture() {
    holdfast expiry set --type ssh-key --period 3000d --lead 7d
    holdfast pdca set --mode apply --allow save-snapshot --unused-after 3000d
    holdfast pdca run -o json > kept/cycle
    holdfast maintenance announce 'new disks' --in 360d --for 7d -o json > kept/maintenance
    holdfast maintenance cancel "$(field id < kept/maintenance)"
}

ask_posture() {
    passing='secrets scheduled expiring overdue pending_rotations failing_rotations' same expiry holdfast expiry status -o json
    same pdca-settings holdfast pdca settings -o json
    same cycle holdfast pdca show "$(field id < kept/cycle)" -o json
    same maintenance holdfast maintenance list -o json
}
