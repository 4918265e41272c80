# shellcheck shell=bash
# A rotation schedule that keeps the length and alphabet of a generated value, and one that names the default alphabet.

store_kept_forms() {
    holdfast env create forms
    holdfast secret put key --generate 64,hex -e forms
    holdfast rotate schedule create key --every 3650d -e forms
    holdfast rotate schedule create letters/ --every 3650d --alphabet letters -e forms
}

ask_kept_forms() {
    same kept-form-schedules holdfast rotate schedule list -e forms -o json
    once "a rotation keeps the form" rotates_to_hex
}

rotates_to_hex() {
    holdfast rotate now key -e forms && eventually holdfast secret get key --version 2 -e forms -o raw | grep -xE '[0-9a-f]{64}'
}
