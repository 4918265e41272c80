# shellcheck shell=bash
# A folder that was copied and moved, each in one decision.

store_folders() {
    holdfast env create folders
    seq -f 'KEY_%g=value' 3 | holdfast import - --format dotenv --prefix first/a/ -e folders
    holdfast secret copy first/a/ first/b/ -e folders
    holdfast secret move first/ moved/ -e folders
}

ask_folders() {
    same moved-folder holdfast ls -r --deleted -e folders -o json
}
