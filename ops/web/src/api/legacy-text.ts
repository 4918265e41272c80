// The only module that decides by the wording of an error. During an upgrade, the page may reach a node that sends no error codes.

interface Failure {
  status: number;
  message: string;
  problem: { code?: string };
}

/** Whether a node without error codes reports what is now `no-backup-location`. */
export const isNoBackupLocation = ({ message, problem }: Failure): boolean => !problem.code && message.includes("backup.to");

/** Removes the fixed words with which the Vault API begins a failed login, because Vault's clients look for them. */
export const withoutVaultPrefix = (message: string): string => message.replace(/^\w+ login failed\. (.*? Cause: )?/, "");
