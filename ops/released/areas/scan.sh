# shellcheck shell=bash
# The consent to scan for stored values, and a leak that was found.

store_scan() {
    holdfast env create scanned
    holdfast secret put app/key --generate 32 -e scanned
    holdfast scan consent app/ -e scanned
    holdfast secret get app/key -e scanned -o raw > kept/leak.txt
    finds_leak
}

ask_scan() {
    same scan-consents holdfast scan consent -e scanned -o json
    promise "a scan finds a stored value" finds_leak
}

finds_leak() {
    local code=0
    holdfast scan --own -e scanned kept/leak.txt || code=$?
    [ "$code" = 11 ]
}
